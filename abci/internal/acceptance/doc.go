// Package acceptance runs CometBFT's own applications, tests and tools against replicas in real processes. They come
// from the module cache and are not modified. Most tests need TWOTHIRDS_LONG=1, and `make abci-crash` runs them with
// more crashes and more load. `make cosmos` runs the test of a Cosmos SDK chain.
package acceptance
