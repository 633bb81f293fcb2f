// Package heavytests holds the tests that need large third-party modules: chromedp, to show the HTML timeline of a
// simulation run in a browser; Pebble, to run the write-ahead log on a file system that we did not write; and Pebble,
// bbolt and SQLite, to run adversary.Check on real databases. The command pebbleapp is a replica on Pebble.
//
// It is a separate module because 'go mod tidy' downloads the test dependencies of every package that a program
// imports. Run it with 'go test -C internal/dev/heavytests ./...'.
package heavytests
