// Savings accounts in PostgreSQL.
package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"os"

	_ "github.com/lib/pq"

	"muster"
	"muster/xatmi"
)

type savings struct{ db *sql.DB }

func (s savings) deposit(ctx context.Context, request *xatmi.Request) (xatmi.Reply, error) {
	fields, _ := request.Data.(xatmi.FML32)
	customer, hasCustomer := xatmi.Field[string](fields, "CUSTOMER")
	amount, hasAmount := xatmi.Field[int64](fields, "AMOUNT")
	if !hasCustomer || !hasAmount || amount < 0 {
		return xatmi.Fail(0, "it needs a CUSTOMER and an AMOUNT of 0 or more")
	}
	conn, err := muster.Enlist(ctx, "savings", s.db)
	if err != nil {
		return xatmi.Reply{}, err
	}
	var balance int64
	err = conn.QueryRowContext(ctx, "update savings set balance = balance + $1 where customer = $2 returning balance",
		amount, customer).Scan(&balance)
	if errors.Is(err, sql.ErrNoRows) {
		return xatmi.Fail(0, customer+" has no savings account")
	} else if err != nil {
		return xatmi.Reply{}, err
	}
	fields["BALANCE"] = []any{balance}
	return xatmi.Return(0, fields)
}

func main() {
	url := os.Getenv("SAVINGS_URL")
	if url == "" {
		log.Fatal("Set SAVINGS_URL to the URL of the database")
	}
	db, err := sql.Open("postgres", url)
	if err == nil {
		db.SetMaxIdleConns(32) // With the default of 2, concurrent calls keep reconnecting.
		err = xatmi.Serve(map[string]xatmi.Service{"DEPOSIT": savings{db}.deposit}, xatmi.ServeOptions{})
	}
	if err != nil {
		log.Fatal(err)
	}
}
