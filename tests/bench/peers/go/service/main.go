// service PORT SESSIONS - an HTTP service that claims each message as the manual says, and then runs the UPDATE and
// the INSERT of spring/TransactionListener.java. Like that listener it has a pool without autocommit, and its driver
// puts the values into the statements. So both need four round trips for a message.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"
	"strconv"

	"github.com/go-sql-driver/mysql"
)

const (
	address = "$RELMQ_MYSQL_USER:$RELMQ_MYSQL_PASSWORD@tcp(127.0.0.1:$RELMQ_MYSQL_PORT)/relmq_bench" +
		"?autocommit=0&interpolateParams=true"
	claim  = "INSERT INTO message_inbox (consumer, msg_id) VALUES (?, ?)"
	update = "UPDATE bench_total SET total = total + 1 WHERE name = ?"
	insert = "INSERT INTO bench_effect (n, business_key, at) VALUES (?, ?, NOW(6))"
)

// Any failure ends the service, and so the benchmark.
func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func handle(db *sql.DB, r *http.Request) {
	var body struct{ N int64 }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		log.Fatal(err)
	}

	ctx := context.Background()
	session := must(db.Conn(ctx))
	defer session.Close()

	result, err := session.ExecContext(ctx, claim, r.Header.Get("X-Relmq-Inbox"), r.Header.Get("X-Relmq-Inbox-Id"))
	if isCopy := errors.Is(err, &mysql.MySQLError{Number: 1062}); !isCopy {
		must(result, err)
		key := r.Header.Get("X-Relmq-Key")
		must(session.ExecContext(ctx, update, key))
		must(session.ExecContext(ctx, insert, body.N, key))
	}
	must(session.ExecContext(ctx, "COMMIT"))
}

func main() {
	sessions := must(strconv.Atoi(os.Args[2]))
	db := must(sql.Open("mysql", os.ExpandEnv(address)))
	db.SetMaxOpenConns(sessions)
	db.SetMaxIdleConns(sessions)

	http.HandleFunc("/", func(_ http.ResponseWriter, r *http.Request) { handle(db, r) })
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], nil))
}
