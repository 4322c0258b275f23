// The order service. It keeps each order's state, tells other services of payments and refunds, and stores the coupon
// that an order has earned. Send and Handler come from relmq.go.
package main

import (
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"

	"github.com/go-sql-driver/mysql"
)

type Order struct {
	ID      int64  `json:"order_id"`
	Country string `json:"country"`
}

type Coupon struct {
	OrderID int64  `json:"order_id"`
	Code    string `json:"code"`
}

type change struct{ from, to string }

// The state machine: each allowed change of an order's state, and the event that it sends.
var events = map[change]string{
	{"placed", "paid"}:      "order.paid",
	{"paid", "paid"}:        "order.paid", // a payment provider repeats its notification if it gets no answer
	{"placed", "cancelled"}: "",
	{"paid", "refunded"}:    "order.refunded",
}

var errNotAllowed = errors.New("not allowed")

// changeState commits the new state and its event together.
func changeState(db *sql.DB, id int64, to string) error {
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()

	// The lock lets one change of this order happen at a time, so its events are written in the order of the changes.
	order, from := Order{ID: id}, ""
	err = tx.QueryRow("SELECT state, country FROM orders WHERE id = ? FOR UPDATE", id).Scan(&from, &order.Country)
	if err != nil {
		return err
	}

	event, isAllowed := events[change{from, to}]
	if !isAllowed {
		return fmt.Errorf("%w: order %d is %s", errNotAllowed, id, from)
	}
	if _, err := tx.Exec("UPDATE orders SET state = ? WHERE id = ?", to, id); err != nil {
		return err
	}

	if event != "" {
		key := fmt.Sprintf("order-%d", id)
		if err := Send(tx, event, key, order, SendOptions{Exchange: "shop", Type: event}); err != nil {
			return err
		}
	}
	return tx.Commit()
}

// onCoupon handles the event coupon.issued.
func onCoupon(tx *sql.Tx, message Message[Coupon]) error {
	coupon := message.Body
	if coupon.OrderID == 0 || coupon.Code == "" {
		return Reject("a coupon needs an order_id and a code")
	}

	_, err := tx.Exec("UPDATE orders SET coupon = ? WHERE id = ?", coupon.Code, coupon.OrderID)
	return err
}

// orderRoute serves a form that names an order by its field id, and turns the error of work into a status.
func orderRoute(work func(id int64, r *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseInt(r.PostFormValue("id"), 10, 64)
		if err != nil {
			http.Error(w, "POST a form with the order's id", http.StatusBadRequest)
			return
		}

		switch err := work(id, r); {
		case err == nil:
			fmt.Fprintln(w, "ok")
		case errors.Is(err, errNotAllowed):
			http.Error(w, err.Error(), http.StatusConflict)
		case errors.Is(err, sql.ErrNoRows):
			http.Error(w, "no such order", http.StatusNotFound)
		default:
			log.Print(err)
			http.Error(w, "the order could not be stored", http.StatusInternalServerError)
		}
	}
}

func main() {
	config := mysql.NewConfig()
	config.Net, config.Addr, config.DBName = "tcp", "127.0.0.1:"+os.Getenv("DB_PORT"), "shop_orders"
	config.User, config.Passwd = "orders_app", os.Getenv("DB_PASSWORD")
	db, err := sql.Open("mysql", config.FormatDSN())
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(10)

	http.Handle("/orders", orderRoute(func(id int64, r *http.Request) error {
		_, err := db.Exec("INSERT INTO orders (id, country) VALUES (?, ?)", id, r.PostFormValue("country"))
		return err
	}))
	http.Handle("/state", orderRoute(func(id int64, r *http.Request) error {
		return changeState(db, id, r.PostFormValue("to"))
	}))
	http.Handle("/messages", Handler(db, onCoupon))
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
