package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/tidwall/redcon"

	"github.com/twothirds-bft/twothirds/examples/kv"
)

// verbs are the commands that the store executes.
var verbs = map[string]kv.Verb{
	"get": kv.Get, "set": kv.Set, "del": kv.Del, "exists": kv.Exists,
	"incr": kv.Incr, "incrby": kv.IncrBy, "decr": kv.Decr, "decrby": kv.DecrBy,
}

// lower returns a name in lower case, cut to a length that fits into an error message.
func lower(name []byte) string {
	return string(bytes.ToLower(name[:min(len(name), 64)]))
}

// answers lists the commands that the gateway answers itself, with their minimum and maximum numbers of arguments.
// Those with connection set are answered immediately, even within a transaction, and do not become part of it.
var answers = map[string]struct {
	wordsMin, wordsMax int
	connection         bool
	answer             func(c *conn, words [][]byte) []byte
}{
	"ping":    {0, 1, false, ping},
	"echo":    {1, 1, false, ping},
	"select":  {1, 1, false, selectDB},
	"info":    {0, wordsMax, false, info},
	"config":  {1, wordsMax, false, config},
	"command": {0, wordsMax, false, commands},
	"client":  {1, wordsMax, false, clients},
	"multi":   {0, 0, true, multi},
	"exec":    {0, 0, true, exec},
	"discard": {0, 0, true, discard},
	"watch":   {1, wordsMax, true, watch},
	"unwatch": {0, 0, false, unwatch},
	"hello":   {0, wordsMax, true, hello},
	"auth":    {1, 2, true, auth},
	"quit":    {0, wordsMax, true, quit},
}

// add adds a command or its reply to a batch. It returns an error for an invalid command.
func (c *conn) add(b *batch, name string, args [][]byte) error {
	if verb, known := verbs[name]; known {
		err := b.add(verb, args)
		switch {
		case errors.Is(err, kv.ErrArgs) && verb == kv.Set && len(args) > 2:
			return errors.New("syntax error: SET options are not supported")
		case errors.Is(err, kv.ErrArgs):
			return wrongArgs(name)
		}
		return err
	}
	a, known := answers[name]
	switch {
	case !known:
		return fmt.Errorf("unknown command '%s'", name)
	case len(args) < a.wordsMin || len(args) > a.wordsMax:
		return wrongArgs(name)
	}
	if err := checkSubcommand(name, args); err != nil {
		return err
	}
	b.answer(a.answer(c, args))
	return nil
}

// subcommands lists, for the commands that have any, the supported ones with their minimum number of arguments, and the
// error for all others.
var subcommands = map[string]struct {
	wordsMin map[string]int
	others   string
}{
	"config": {map[string]int{"get": 1}, "only CONFIG GET is supported"},
	"client": {map[string]int{"setinfo": 2, "setname": 1, "id": 0}, "only CLIENT SETINFO, SETNAME and ID are supported"},
	"command": {
		map[string]int{"count": 0, "docs": 0, "getkeys": 1, "getkeysandflags": 1, "help": 0, "info": 0, "list": 0},
		"unknown subcommand of COMMAND",
	},
}

// checkSubcommand returns an error if a command names a subcommand that is not supported or lacks arguments.
func checkSubcommand(name string, args [][]byte) error {
	s, ok := subcommands[name]
	if !ok || len(args) == 0 {
		return nil
	}
	switch least, known := s.wordsMin[lower(args[0])]; {
	case !known:
		return errors.New(s.others)
	case len(args)-1 < least:
		return wrongArgs(name + "|" + lower(args[0]))
	}
	return nil
}

func wrongArgs(name string) error {
	return fmt.Errorf("wrong number of arguments for '%s' command", name)
}

func appendError(err error) []byte { return redcon.AppendError(nil, "ERR "+err.Error()) }

func ping(_ *conn, words [][]byte) []byte {
	if len(words) == 0 {
		return redcon.AppendString(nil, "PONG")
	}
	return redcon.AppendBulk(nil, words[0])
}

func selectDB(_ *conn, words [][]byte) []byte {
	if string(words[0]) != "0" {
		return redcon.AppendError(nil, "ERR DB index is out of range")
	}
	return redcon.AppendOK(nil)
}

// commands returns an empty list. redis-cli asks for the documentation of commands.
func commands(*conn, [][]byte) []byte { return redcon.AppendArray(nil, 0) }

// config returns the few parameters that have a meaning here. redis-benchmark asks for save and appendonly, the two
// forms of persistence in Redis. Both are off, since the replicas' logs make each write durable before it is answered.
func config(c *conn, words [][]byte) []byte {
	known := map[string]string{
		"save": "", "appendonly": "no", "databases": "1", "maxclients": strconv.Itoa(c.gw.cfg.ConnsMax),
	}
	var out []byte
	n := 0
	for _, w := range words[1:] {
		if value, ok := known[lower(w)]; ok {
			out = redcon.AppendBulkString(redcon.AppendBulk(out, w), value)
			n++
		}
	}
	return append(appendMap(nil, n, c.batch.resp3), out...)
}

// info describes the gateway, and adds the cluster's status from Config.Status.
func info(c *conn, _ [][]byte) []byte {
	g := c.gw
	var b bytes.Buffer
	fmt.Fprintf(&b, "# Server\r\nserver_name:%s\r\nredis_version:%s\r\n", serverName, redisVersion)
	fmt.Fprintf(&b, "\r\n# Clients\r\nconnected_clients:%d\r\nmaxclients:%d\r\n", g.connected(), g.cfg.ConnsMax)
	fmt.Fprintf(&b, "\r\n# Stats\r\ntotal_connections_received:%d\r\nrejected_connections:%d\r\n",
		g.stats.accepted.Load(), g.stats.refused.Load())
	fmt.Fprintf(&b, "total_commands_processed:%d\r\ntotal_operations:%d\r\ntotal_queries:%d\r\nfailed_operations:%d\r\n",
		g.stats.commands.Load(), g.stats.operations.Load(), g.stats.queries.Load(), g.stats.failed.Load())
	if g.cfg.Status != nil {
		fmt.Fprintf(&b, "\r\n# Cluster\r\n")
		for _, f := range g.cfg.Status() {
			fmt.Fprintf(&b, "%s:%s\r\n", f[0], f[1])
		}
	}
	return redcon.AppendBulk(nil, b.Bytes())
}
