package main

// The tables are STRICT and hold only integers and text, which JSON carries exactly.
const schema = `
CREATE TABLE IF NOT EXISTS accounts (
	name    TEXT PRIMARY KEY CHECK (octet_length(name) BETWEEN 1 AND 64),
	balance INTEGER NOT NULL CHECK (balance >= 0)
) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS transfers (
	id     INTEGER PRIMARY KEY,
	payer  TEXT NOT NULL REFERENCES accounts,
	payee  TEXT NOT NULL REFERENCES accounts,
	amount INTEGER NOT NULL CHECK (amount > 0)
) STRICT;
CREATE INDEX IF NOT EXISTS transfers_by_payer ON transfers (payer);
CREATE TABLE IF NOT EXISTS applied (id INTEGER PRIMARY KEY CHECK (id = 1), seq INTEGER NOT NULL) STRICT;
CREATE TABLE IF NOT EXISTS meta (seq INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;`

// tables are what snapshots and the digest cover. Each comes after those that it refers to, and begins with its primary key.
var tables = []struct{ name, insert string }{
	{"accounts", "INSERT INTO accounts VALUES (?, ?)"},
	{"transfers", "INSERT INTO transfers VALUES (?, ?, ?, ?)"},
	{"applied", "INSERT INTO applied VALUES (?, ?)"},
}

// A statement is SQL that callers run by its name. Its steps share the parameters, and succeed or fail together.
//
// All replicas must compute the same rows. So no step may use the time or random(), and each SELECT needs an ORDER BY
// that leaves no ties. A step must not roll back the transaction, which holds the whole block.
type statement struct {
	params int
	steps  []string
}

var writes = map[string]statement{
	"open": {2, []string{"INSERT INTO accounts VALUES (?1, ?2)"}},
	"transfer": {3, []string{
		"INSERT INTO transfers (payer, payee, amount) VALUES (?1, ?2, ?3) RETURNING id",
		"UPDATE accounts SET balance = balance - ?3 WHERE name = ?1",
		"UPDATE accounts SET balance = balance + ?3 WHERE name = ?2",
	}},
}

var reads = map[string]statement{
	"balance":  {1, []string{"SELECT balance FROM accounts WHERE name = ?1 ORDER BY name"}},
	"accounts": {2, []string{"SELECT name, balance FROM accounts WHERE name > ?1 ORDER BY name LIMIT ?2"}},
	// This report takes exponential time. Its search is depth-first, so its memory is bounded.
	"routes": {2, []string{`
		WITH RECURSIVE route (name, hops) AS (
			VALUES (?1, 0)
			UNION ALL
			SELECT payee, hops + 1 FROM route JOIN transfers ON payer = name WHERE hops < min(?2, 64) ORDER BY 2 DESC
		)
		SELECT count(*) - 1 FROM route ORDER BY 1`}},
}
