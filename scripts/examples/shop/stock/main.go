// Reserves stock in MariaDB.
package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"os"

	_ "github.com/go-sql-driver/mysql"

	"muster"
)

type stock struct{ db *sql.DB }

type reservation struct {
	Item     string
	Quantity int
}

// reserve takes the items out of stock, and returns their price.
func (s stock) reserve(ctx context.Context, r reservation) (int, error) {
	if r.Quantity < 1 {
		return 0, &muster.Error{Code: "BAD_REQUEST", Message: "The quantity must be at least 1"}
	}
	conn, err := muster.Enlist(ctx, "stock", s.db)
	if err != nil {
		return 0, err
	}
	var price int
	err = conn.QueryRowContext(ctx, "select price from stock where item = ? and units >= ? for update",
		r.Item, r.Quantity).Scan(&price)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, &muster.Error{Code: "SOLD_OUT", Message: "There is not enough " + r.Item}
	} else if err != nil {
		return 0, err
	}
	_, err = conn.ExecContext(ctx, "update stock set units = units - ? where item = ?", r.Quantity, r.Item)
	return price * r.Quantity, err
}

func main() {
	db, err := sql.Open("mysql", os.Getenv("STOCK_DSN"))
	if err == nil {
		db.SetMaxIdleConns(32) // With the default of 2, concurrent calls keep reconnecting.
		handlers := map[string]muster.Handler{"reserve": muster.Typed(stock{db}.reserve)}
		err = muster.Serve(handlers, muster.Transactional(nil))
	}
	if err != nil {
		log.Fatal(err)
	}
}
