package history

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// value is bytes in the output. Exactly one of its exported fields is set.
type value struct {
	Text   *string         `json:"text,omitempty"`
	Base64 []byte          `json:"base64,omitempty"`
	Record json.RawMessage `json:"record,omitempty"`

	raw []byte
}

func bytesValue(b []byte) *value {
	if utf8.Valid(b) {
		return &value{Text: new(string(b)), raw: b}
	}
	return &value{Base64: b, raw: b}
}

// storedValue returns the value of a key, or nil if it is absent.
func storedValue(key string, b []byte) *value {
	if b == nil {
		return nil
	}
	if _, record := storeprobe.Entry(key, b); record != nil {
		return &value{Record: record}
	}
	return bytesValue(b)
}

func (v *value) String() string {
	switch {
	case v == nil:
		return "missing"
	case v.Record != nil:
		return string(v.Record)
	}
	return storeprobe.Quote(v.raw)
}

// keyName is a key in the output. A key of a table has only the name, and another only the bytes.
type keyName struct {
	Name string `json:"name,omitempty"`
	Key  *value `json:"key,omitempty"`
}

func nameOf(key string) keyName {
	if name, _ := storeprobe.DescribeRecord(key, nil); name != "" {
		return keyName{Name: name}
	}
	return keyName{Key: bytesValue([]byte(key))}
}

func (k keyName) text() string {
	if k.Key == nil {
		return "key " + k.Name
	}
	return "key " + k.Key.String()
}

// line is a Call in the output. The command's help describes its keys.
type line struct {
	Kind      Kind        `json:"kind"`
	Block     message.Seq `json:"block"`
	Version   uint32      `json:"version"`
	Time      time.Time   `json:"time,omitzero"`
	Client    string      `json:"client,omitempty"`
	User      string      `json:"user,omitempty"`
	Nonce     string      `json:"nonce,omitempty"`
	Data      *value      `json:"data"`
	Result    *value      `json:"result,omitempty"`
	Refusal   *value      `json:"refusal,omitempty"`
	Repeat    *value      `json:"repeat,omitempty"`
	Events    []lineEvent `json:"events,omitempty"`
	Writes    []lineWrite `json:"writes,omitempty"`
	Deadlines []string    `json:"deadlines,omitempty"`

	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

type lineEvent struct {
	Number uint64 `json:"number"`
	Data   *value `json:"data"`
}

type lineWrite struct {
	keyName

	Old *value `json:"old"`
	New *value `json:"new"`
}

func lineOf(c *Call) *line {
	l := &line{Kind: c.Kind, Block: c.Block, Version: c.Version, Time: c.Time, User: c.User, Data: bytesValue(c.Data), Deadlines: c.Deadlines}
	if c.Kind == Operation {
		l.Client = crypto.FormatPublic(c.Client)
	}
	if c.User != "" {
		e, _ := signed.Parse(c.Data) // the store has verified it
		l.Nonce, l.Data = fmt.Sprint(e.Nonce), bytesValue(e.Payload)
	}
	switch c.Result[0] {
	case result.Succeeded:
		l.Result = bytesValue(c.Result[1:])
	case result.Repeated:
		_, reply, _ := bytes.Cut(c.Result, []byte(" ")) // the digest only names the envelope
		l.Repeat = bytesValue(reply)
	default:
		l.Refusal = bytesValue(c.Result[1:])
	}
	for _, e := range c.Events {
		l.Events = append(l.Events, lineEvent{e.Number, bytesValue(e.Data)})
	}
	for _, w := range c.Writes {
		l.Writes = append(l.Writes, lineWrite{nameOf(w.Key), storedValue(w.Key, w.Old), storedValue(w.Key, w.New)})
	}
	return l
}

// printer writes the output. An error of the writer shows in Flush.
type printer struct {
	*bufio.Writer

	json bool
}

func (p printer) jsonLine(v any) {
	text, _ := storeprobe.JSON(v) // all types above can be encoded
	fmt.Fprintf(p, "%s\n", text)
}

func (p printer) entry(key string, b []byte) {
	if p.json {
		p.jsonLine(struct {
			keyName

			Value *value `json:"value"`
		}{nameOf(key), storedValue(key, b)})
		return
	}
	fmt.Fprintf(p, "%s = %v\n", nameOf(key).text(), storedValue(key, b))
}

func (p printer) call(c *Call, confirmed bool) {
	l := lineOf(c)
	l.Unconfirmed = !confirmed
	if p.json {
		p.jsonLine(l)
		return
	}
	p.heading(l)
	for _, e := range l.Events {
		fmt.Fprintf(p, "    emits event %d = %v\n", e.Number, e.Data)
	}
	for _, w := range l.Writes {
		fmt.Fprintf(p, "    %s\n", storeprobe.Difference{Name: w.text(), Sides: [2]string{1: w.New.String()}}.Write())
		if w.Old != nil {
			fmt.Fprintf(p, "        which was %v\n", w.Old)
		}
	}
	for _, d := range l.Deadlines {
		fmt.Fprintf(p, "    %s\n", d)
	}
}

func (p printer) heading(l *line) {
	when := "no agreed time"
	if !l.Time.IsZero() {
		when = l.Time.Format("2006-01-02T15:04:05.000Z")
	}
	if l.Kind == Migration {
		fmt.Fprintf(p, "block %d, %s: migration to version %s\n", l.Block, when, l.Data.raw)
	} else {
		fmt.Fprintf(p, "block %d, %s: %s %v\n", l.Block, when, l.Kind, l.Data)
	}
	if l.Unconfirmed {
		fmt.Fprintln(p, "    is UNCONFIRMED, because no checkpoint follows")
	}
	if l.User != "" {
		fmt.Fprintf(p, "    signed by user %s with nonce %s\n", l.User, l.Nonce)
	}
	if l.Client != "" {
		fmt.Fprintf(p, "    sent by client %s\n", l.Client)
	}
	switch {
	case l.Repeat != nil:
		fmt.Fprintf(p, "    is not executed, because its nonce is used or too old; the reply is %v\n", l.Repeat)
	case l.Refusal != nil:
		fmt.Fprintf(p, "    fails with %v\n", l.Refusal)
	case l.Kind == Operation:
		fmt.Fprintf(p, "    returns %v\n", l.Result)
	}
}
