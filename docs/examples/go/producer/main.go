// Producer stores an order and its event in one transaction: producer TOTAL TRACEPARENT
package main

import (
	"context"
	"log"
	"os"

	"github.com/jackc/pgx/v5"
)

func main() {
	ctx := context.Background()
	database, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	defer database.Close(ctx)
	err = pgx.BeginFunc(ctx, database, func(tx pgx.Tx) error {
		var order, total int64
		row := tx.QueryRow(ctx, "INSERT INTO orders (total) VALUES ($1) RETURNING id, total", os.Args[1])
		if err := row.Scan(&order, &total); err != nil {
			return err
		}
		// The cast is needed because pgx lets the server choose the type, which would be text.
		_, err := tx.Exec(ctx, "SELECT outrider.emit('OrderPlaced', $1::bigint, $2, headers => $3)",
			order, map[string]any{"total": total}, map[string]any{"traceparent": os.Args[2]})
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}
