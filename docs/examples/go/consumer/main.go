// Consumer writes one invoice for each order, however often its event arrives: consumer TOPIC GROUP
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, topic, group := context.Background(), os.Args[1], os.Args[2]
	database, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
	check(err)
	kafka, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BROKERS"), ",")...),
		kgo.ConsumeTopics(topic),
		kgo.ConsumerGroup(group),
		kgo.AutoCommitMarks(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	)
	check(err)
	for {
		fetches := kafka.PollFetches(ctx)
		check(fetches.Err())
		for _, record := range fetches.Records() {
			check(pgx.BeginFunc(ctx, database, func(tx pgx.Tx) error {
				return invoiceOnce(ctx, tx, group, record)
			}))
			// The offset follows the database's commit, so a crash never loses an event.
			kafka.MarkCommitRecords(record)
		}
	}
}

func invoiceOnce(ctx context.Context, tx pgx.Tx, group string, record *kgo.Record) error {
	headers := map[string]any{}
	for _, header := range record.Headers {
		headers[header.Key] = string(header.Value)
	}
	var isNew bool
	err := tx.QueryRow(ctx, "SELECT outrider.claim_event($1, $2, $3, $4, $5)",
		group, headers["id"], record.Topic, record.Key, record.Value).Scan(&isNew)
	if err != nil || !isNew {
		return err
	}
	var order struct{ Total int }
	if err := json.Unmarshal(record.Value, &order); err != nil {
		return err
	}
	_, err = tx.Exec(ctx, "INSERT INTO invoices VALUES ($1, $2, $3)",
		string(record.Key), order.Total, headers["traceparent"])
	return err
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
