// Package soak runs a service with signed users and tables on four real processes for an hour. It checks that its resources
// level off and that no acknowledged operation is lost. It has only tests; run it with make soak.
package soak
