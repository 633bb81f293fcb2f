package gateway

import (
	"errors"

	"github.com/tidwall/redcon"
)

// hello sets the version of the protocol, beginning with its own reply, and describes the gateway.
func hello(c *conn, words [][]byte) []byte {
	resp3 := c.batch.resp3
	if len(words) > 0 {
		switch string(words[0]) {
		case "2", "3":
			resp3 = words[0][0] == '3'
		default:
			return redcon.AppendError(nil, "NOPROTO unsupported protocol version")
		}
		words = words[1:]
	}
	for ; len(words) > 0; words = words[2:] {
		switch option := lower(words[0]); {
		case option == "auth":
			return auth(c, nil)
		case option != "setname" || len(words) < 2:
			return appendError(errors.New("syntax error: want HELLO [2|3 [SETNAME name]]"))
		}
	}
	if resp3 != c.batch.resp3 {
		c.flushPending() // earlier commands are answered in the earlier version
		c.batch.resp3 = resp3
	}
	version := int64(2)
	if resp3 {
		version = 3
	}
	out := appendMap(nil, 7, resp3)
	for _, f := range [][2]string{{"server", serverName}, {"version", redisVersion}, {"mode", "standalone"}, {"role", "master"}} {
		out = redcon.AppendBulkString(redcon.AppendBulkString(out, f[0]), f[1])
	}
	out = redcon.AppendInt(redcon.AppendBulkString(out, "proto"), version)
	out = redcon.AppendInt(redcon.AppendBulkString(out, "id"), c.id)
	return redcon.AppendArray(redcon.AppendBulkString(out, "modules"), 0)
}

const (
	serverName   = "twothirds-gateway"
	redisVersion = "7.0.0" // the Redis version whose replies the gateway imitates
)

func auth(*conn, [][]byte) []byte {
	return appendError(errors.New("AUTH called without any password configured: this gateway does not support authentication"))
}

// clients accepts the names and versions that client libraries send when they connect.
func clients(c *conn, words [][]byte) []byte {
	if lower(words[0]) == "id" {
		return redcon.AppendInt(nil, c.id)
	}
	return redcon.AppendOK(nil)
}

func quit(c *conn, _ [][]byte) []byte {
	c.quit = true
	return redcon.AppendOK(nil)
}
