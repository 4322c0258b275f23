// relmq for database/sql and net/http: Send writes a message, and Handler turns a function into a queue's route.
// Copy this file into your service, and change only the name of the package. It uses the token in RELMQ_TOKEN.

package main

import (
	"bytes"
	"context"
	"crypto/subtle"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
)

// Message is what a handler's function gets. Body is the decoded JSON.
type Message[T any] struct {
	ID, Type, Key string
	Body          T
}

// Reject is the error for bad data. The answer is 422, and relmq parks the message with this reason.
type Reject string

func (reason Reject) Error() string { return string(reason) }

// Unavailable is the error for a service that is down. The answer is 503, and the message waits.
type Unavailable string

func (reason Unavailable) Error() string { return string(reason) }

// unauthorized is the error for a request that lacks the service's token. The answer is 401, and the message waits.
type unauthorized string

func (reason unauthorized) Error() string { return string(reason) }

// SendOptions has the optional columns of a message. With an Exchange, Send's queue is the routing key.
type SendOptions struct {
	Type, Exchange, ID string
}

// Send writes a message, which relmq sends if tx commits. To keep the order of a key, lock its row first.
func Send(tx *sql.Tx, queue, key string, body any, options ...SendOptions) error {
	payload, err := json.Marshal(body)
	if err != nil {
		return err
	}

	var option SendOptions
	if len(options) > 0 {
		option = options[0]
	}
	id, values := "DEFAULT", []any{option.Exchange, queue, key, option.Type, payload}
	if option.ID != "" {
		id, values = "?", append(values, option.ID)
	}

	_, err = tx.Exec(`INSERT INTO message_outbox (exchange, routing_key, business_key, type, content_type, payload,
		msg_id) VALUES (?, ?, ?, ?, 'application/json', ?, `+id+`)`, values...)
	return err
}

// Handler returns a route on which work takes effect once for each message. work must not commit or roll back.
func Handler[T any](db *sql.DB, work func(*sql.Tx, Message[T]) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := checkCaller(r); err != nil {
			answerRelmq(w, r, err)
			return
		}

		err := runOnce(db, r, func(tx *sql.Tx, payload []byte) error {
			message := Message[T]{ID: relmqHeader(r, "Id"), Type: relmqHeader(r, "Type"), Key: relmqHeader(r, "Key")}
			if err := decodeBody(payload, &message.Body); err != nil {
				return Reject("cannot decode the body: " + err.Error())
			}
			return work(tx, message)
		})
		answerRelmq(w, r, err)
	}
}

// checkCaller lets only a relmq with the token pass. While the token is renewed, the request has the old and the new.
func checkCaller(r *http.Request) error {
	token := strings.TrimSpace(os.Getenv("RELMQ_TOKEN"))
	if token == "" {
		return unauthorized("the service has no token: set its variable RELMQ_TOKEN")
	}
	isToken := func(offered string) bool {
		return subtle.ConstantTimeCompare([]byte(strings.TrimSpace(offered)), []byte(token)) == 1
	}
	if !slices.ContainsFunc(strings.Split(r.Header.Get("Relmq-Token"), ","), isToken) {
		return unauthorized("the header Relmq-Token lacks the service's RELMQ_TOKEN: put it into the headers_file")
	}

	// Without the first header, relmq would take any 2xx for done, also one that does not come from this file.
	for _, name := range []string{"X-Relmq-Verdict", "X-Relmq-Inbox", "X-Relmq-Inbox-Id"} {
		if r.Header.Get(name) == "" {
			return Unavailable("the request lacks " + name +
				`: give the handler "verdict": "required", and let every proxy pass relmq's headers`)
		}
	}
	return nil
}

func answerRelmq(w http.ResponseWriter, r *http.Request, err error) {
	status, verdict, reason := http.StatusOK, "done", ""
	if err != nil {
		status, verdict, reason = statusOf(err), "retry", reasonOf(err)
		log.Printf("message %q: %d: %s", relmqHeader(r, "Id"), status, reason)
	}
	if status == http.StatusUnprocessableEntity {
		verdict = "reject"
	}

	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	id := r.Header.Get("X-Relmq-Inbox-Id")
	json.NewEncoder(w).Encode(map[string]string{"verdict": verdict, "inbox_id": id, "reason": reason})
}

// decodeBody gives an `any` a json.Number, because a float64 would round a large id.
func decodeBody(payload []byte, body any) error {
	payload = bytes.TrimPrefix(payload, []byte("\uFEFF")) // a byte order mark
	if err := json.Unmarshal(payload, new(json.RawMessage)); err != nil {
		return err // a Decoder would ignore what follows the first value
	}
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber()
	return decoder.Decode(body)
}

func relmqHeader(r *http.Request, name string) string {
	value, _ := url.PathUnescape(r.Header.Get("X-Relmq-" + name))
	return value
}

// runOnce claims the message, runs work unless the message is a copy, and commits. On an error it rolls back.
func runOnce(db *sql.DB, r *http.Request, work func(*sql.Tx, []byte) error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			log.Printf("panic: %v\n%s", cause, debug.Stack())
			err = fmt.Errorf("panic: %v", cause)
		}
	}()

	payload, err := io.ReadAll(r.Body)
	if err != nil || int64(len(payload)) < r.ContentLength {
		return Unavailable("a part of the body is missing: let no middleware read it")
	}

	return inGuardedTransaction(r.Context(), db, func(tx *sql.Tx) error {
		const duplicateKey = 1062
		_, err := tx.Exec("INSERT INTO message_inbox (consumer, msg_id) VALUES (?, ?)",
			r.Header.Get("X-Relmq-Inbox"), r.Header.Get("X-Relmq-Inbox-Id"))
		if errors.Is(err, &mysql.MySQLError{Number: duplicateKey}) {
			return nil
		}
		if err != nil {
			return err
		}

		// A deadlock rolls back the claim. If work ignores that error, the release of the savepoint fails.
		if _, err := tx.Exec("SAVEPOINT relmq_claim"); err != nil {
			return err
		}
		if err := work(tx, payload); err != nil {
			return err
		}
		_, err = tx.Exec("RELEASE SAVEPOINT relmq_claim")
		return err
	})
}

// inGuardedTransaction turns autocommit off, because after a deadlock each statement would otherwise commit by itself.
func inGuardedTransaction(ctx context.Context, db *sql.DB, work func(*sql.Tx) error) error {
	connecting, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	conn, err := db.Conn(connecting)
	if err != nil {
		return Unavailable("cannot connect to the database: " + err.Error())
	}
	// A failure drops the connection: its autocommit is off, and its server may no longer be the primary.
	defer conn.Raw(func(any) error { return driver.ErrBadConn })

	if _, err := conn.ExecContext(ctx, "SET autocommit = 0"); err != nil {
		return err
	}
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	if err := work(tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return err
	}

	if _, err := conn.ExecContext(ctx, "SET autocommit = 1"); err == nil {
		conn.Close() // back to the pool
	}
	return nil
}

func statusOf(err error) int {
	server, isFromServer := errors.AsType[*mysql.MySQLError](err)
	switch {
	case errors.As(err, new(unauthorized)):
		return http.StatusUnauthorized
	case errors.As(err, new(Reject)):
		return http.StatusUnprocessableEntity
	case errors.As(err, new(Unavailable)), errors.As(err, new(*net.OpError)),
		errors.Is(err, driver.ErrBadConn), errors.Is(err, mysql.ErrInvalidConn):
		return http.StatusServiceUnavailable
	case !isFromServer:
		return http.StatusInternalServerError
	}

	switch server.Number {
	// A value is NULL, out of range, malformed or too long, or fails a CHECK.
	case 1048, 1264, 1265, 1292, 1366, 1406, 3140, 3819, 4025:
		return http.StatusUnprocessableEntity
	// The server is full or at a limit, is read-only or not ready, or has ended the session.
	case 1021, 1114, 1226, 1047, 1290, 1792, 1836, 3032, 3100, 1053, 1927, 3169, 4031:
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

var urlInReason = regexp.MustCompile(`(://|\?[^\s=]+=)\S+`)

// reasonOf returns the first line of the error, without its URLs, which may hold a password or a token.
func reasonOf(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	if errors.Is(err, driver.ErrBadConn) || errors.Is(err, mysql.ErrInvalidConn) {
		line = "lost the connection to the database: " + line
	}
	return fmt.Sprintf("%.500s", urlInReason.ReplaceAllString(line, "$1..."))
}
