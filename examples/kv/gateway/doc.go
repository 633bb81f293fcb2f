// Package gateway is an example that serves the Redis protocol for the replicated key-value store of package kv. A
// gateway is a client of the cluster: it accepts a result only if f+1 replicas return it (spec X2). A Redis port on a
// replica would require users to trust that one replica. A gateway holds no state, and several gateways, each with its
// own key, can serve one cluster.
//
//	cl, err := client.New(...)
//	g, err := gateway.Serve(listener, gateway.Config{Doer: cl, Reader: cl})
//	...
//	err = g.Shutdown(ctx)
//
// # Commands
//
// The store executes GET, SET, DEL, EXISTS, INCR, INCRBY, DECR and DECRBY. SET takes no options. The gateway itself
// answers PING, ECHO, SELECT 0, INFO, CONFIG GET, COMMAND, CLIENT SETINFO, HELLO and QUIT, as far as client libraries,
// redis-cli and redis-benchmark need them. All other commands are unknown.
//
// MULTI, EXEC and DISCARD work as in Redis: either all commands of a transaction are executed, with no others between
// them, or none. A transaction is one operation of at most 1023 commands and 64 KiB. A longer one is refused; without
// MULTI, a pipeline may have any length. If a command between MULTI and EXEC is unknown or has the wrong number of
// arguments, EXEC fails with EXECABORT and executes nothing.
//
// WATCH is not supported and returns an error. The next transaction on that connection then fails with EXECABORT,
// unless UNWATCH comes first, so that it never runs without the condition that the client asked for.
//
// Replies use RESP2, or RESP3 after HELLO 3. Commands may be arrays of bulk strings or inline commands.
//
// # Order
//
// As in Redis, the commands of a connection are executed in the order in which they were sent. The cluster may execute
// concurrent operations in any order, so each connection has only one operation in flight. That operation holds all
// commands that had arrived when it began, such as a pipeline, and the next operation holds those that arrive in the
// meantime. The operations of different connections share blocks and disk syncs.
//
// If those commands are all GET or EXISTS, they go to Config.Reader as one query, which normally is neither ordered nor
// logged (spec Q1). So does a transaction that only reads. Reads that arrive together with a write stay in its
// operation, where they need no further round trip. Either way a read sees the earlier writes of its connection and
// none of its later ones, and is linearizable across all connections and gateways.
//
// # Failures
//
// After an error with "not executed", it is safe to send the command again. An error with "unknown outcome" means that
// the cluster did not answer in time and may still execute the command (spec X5), so a repeated INCR may count twice.
// Later commands on the connection wait until the outcome is known, or fail with "not executed" if that takes too long.
// The error code BUSY means that the cluster is overloaded or has reached its limit of clients.
//
// Client libraries retry commands and whole pipelines whose replies are late; go-redis does so after 5 s. Set
// Config.Timeout to less than that. The gateway answers every command within Config.Timeout of its arrival and keeps
// the connection open. However, if Config.Doer does not implement [Resolver], it closes the connection after an unknown
// outcome.
//
// When a client disconnects, its connection stops counting towards Config.ConnsMax, even if the cluster is stalled. A
// client that has closed only its sending side still gets its replies, unless a new client needs its slot. A client
// that does not read its replies within Config.Timeout is disconnected. In all cases, operations that were already sent
// to the cluster may still be executed.
//
// # Limits
//
// The gateway does not authenticate its clients, and they all act with its key, so it should listen only on a trusted
// network. It closes a connection that sends an HTTP POST or a Host header, because any web page can make a browser
// send one.
//
// Each connection holds a read buffer of up to 128 KiB, an operation and a transaction of up to 64 KiB each, and
// replies of up to 512 KiB. During a long operation the gateway reads up to 128 KiB ahead and then stops reading until
// the operation has ended. Idle connections stay open.
//
// The package has its own parser, because redcon's parser panics on certain lengths and does not bound its buffer. It
// uses redcon to encode replies.
package gateway
