// A shop with database/sql and net/http.
package main

import (
	"database/sql"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"

	"github.com/go-sql-driver/mysql"
)

type Price struct {
	Item  string `json:"item"`
	Cents int    `json:"cents"`
}

func setPrice(db *sql.DB, r *http.Request, price Price) error {
	tx, err := db.BeginTx(r.Context(), nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	// The lock comes before the message.
	if err := tx.QueryRow("SELECT 1 FROM products WHERE item = ? FOR UPDATE", price.Item).Scan(new(int)); err != nil {
		return err
	}
	if _, err := tx.Exec("UPDATE products SET cents = ? WHERE item = ?", price.Cents, price.Item); err != nil {
		return err
	}
	if err := Send(tx, "prices", price.Item, price, SendOptions{Type: "price.changed"}); err != nil {
		return err
	}
	return tx.Commit()
}

func onPrice(tx *sql.Tx, message Message[Price]) error {
	price := message.Body
	if price.Item == "" || price.Cents <= 0 {
		return Reject("a price needs an item and cents above 0")
	}

	if _, err := tx.Exec("INSERT INTO price_history (item, cents) VALUES (?, ?)", price.Item, price.Cents); err != nil {
		return err
	}
	return Send(tx, "announcements", message.Key, price)
}

func pricesRoute(db *sql.DB) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var price Price
		if err := json.NewDecoder(r.Body).Decode(&price); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if err := setPrice(db, r, price); errors.Is(err, sql.ErrNoRows) {
			http.NotFound(w, r)
		} else if err != nil {
			log.Print(err)
			w.WriteHeader(http.StatusInternalServerError)
		}
	}
}

func main() {
	config := mysql.NewConfig()
	config.Net, config.Addr, config.DBName = "tcp", "127.0.0.1:"+os.Getenv("DB_PORT"), os.Getenv("DB_NAME")
	config.User, config.Passwd = os.Getenv("DB_USER"), os.Getenv("DB_PASSWORD")
	db, err := sql.Open("mysql", config.FormatDSN())
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(10)
	db.SetMaxIdleConns(10)

	http.Handle("/prices", pricesRoute(db))
	http.Handle("/messages/prices", Handler(db, onPrice))
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
