package postgresstore_test

import (
	"context"
	"database/sql"
	"log"
	"os"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
	"example.com/leaderelection/sharding"
)

// All instances share the work of booking payments, and each customer's payments are booked in
// order.
func Example_shards() {
	// The database must already have paymentTables and the tables of postgresstore.Schema.
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	// The elections need their own pool, because the work of 32 shards can occupy every connection of
	// a shared one until the leases expire.
	electionDB, err := pgxlisten.Open(os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Print(err)
		return
	}
	defer electionDB.Close()
	if err := bookPayments(context.Background(), db, postgresstore.New(electionDB), *leaderelection.NewConfig("booking")); err != nil {
		log.Print(err)
	}
}

const paymentTables = `
	CREATE TABLE payments (id bigserial PRIMARY KEY, customer text NOT NULL, cents bigint NOT NULL);
	CREATE TABLE balances (customer text PRIMARY KEY, cents bigint NOT NULL)`

const shards = 32

func bookPayments(ctx context.Context, db *sql.DB, store *postgresstore.Store, config leaderelection.Config) error {
	return sharding.Lead(ctx, store, config, shards, func(ctx context.Context, shard int) error {
		for {
			leaderelection.Progress(ctx, time.Minute)
			tx, err := db.BeginTx(ctx, nil)
			if err != nil {
				return err // another instance takes this shard; the other shards continue
			}
			if _, err := tx.ExecContext(ctx, bookSome, shards, shard); err != nil {
				_ = tx.Rollback()
				return err
			}
			// Commit fails if the shard has a new leader.
			if err := store.Commit(ctx, tx, sharding.Key(config.RedisKeyName, shard)); err != nil {
				return err
			}
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(time.Second):
			}
		}
	})
}

// bookSome needs no locks, because no other instance works on these customers. The remainder of a
// negative number is negative in SQL, so without abs, half of all hashes would belong to no shard.
const bookSome = `
	WITH booked AS (DELETE FROM payments WHERE id IN (SELECT id FROM payments WHERE abs(hashtext(customer) % $1) = $2 ORDER BY id LIMIT 100) RETURNING *)
	INSERT INTO balances SELECT customer, sum(cents) FROM booked GROUP BY customer
	ON CONFLICT (customer) DO UPDATE SET cents = balances.cents + excluded.cents`
