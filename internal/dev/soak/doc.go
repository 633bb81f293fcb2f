// Package soak runs a service on four real processes for an hour, and checks that its resources level off and that no
// acknowledged operation is lost. It has only tests; run it with make soak.
package soak
