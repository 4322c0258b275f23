// A service whose handler makes the mistake that the message's type names. See ../README.md.
package main

import (
	"database/sql"
	"io"
	"log"
	"net/http"
	"os"
)

func onMessage(tx *sql.Tx, message Message[any]) error {
	if message.Type == "ignores an error" {
		tx.Exec("UPDATE products SET cents = 1 WHERE item = ?", message.Key)
	}
	if _, err := tx.Exec("INSERT INTO price_history (item, cents) VALUES (?, 1)", message.Key); err != nil {
		return err
	}

	switch message.Type {
	case "throws":
		panic(message.Body)
	case "needs a service":
		return Unavailable("the bank is down")
	case "rolls back":
		return tx.Rollback()
	case "sends 100% +":
		return Send(tx, "route", message.Key, message.Body, SendOptions{message.Type, "events", message.ID})
	}
	return nil
}

func main() {
	db, err := sql.Open("mysql", os.ExpandEnv("$DB_USER:$DB_PASSWORD@tcp(127.0.0.1:$DB_PORT)/$DB_NAME"))
	if err != nil {
		log.Fatal(err)
	}
	http.Handle("/messages/prices", Handler(db, onMessage))
	http.HandleFunc("/drained", func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		Handler(db, onMessage)(w, r)
	})
	http.HandleFunc("/plain", func(http.ResponseWriter, *http.Request) {
		db.Exec("INSERT INTO price_history (item, cents) VALUES ('plain', 1)")
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
