package kernel

import "github.com/twothirds-bft/twothirds/pbft/message"

// Post lets the policy add to the output what needs no new signature. Its messages wait for the log like all others (spec N7).
type Post struct{ c *Kernel }

// Send sends a message to a member, unless that is this replica.
func (p Post) Send(to int, m message.Message) { p.c.send(to, m) }

// SendCopy is like Send, and sets Outgoing.Copy.
func (p Post) SendCopy(to int, m message.Message) { p.c.sendCopy(to, m) }

// Broadcast sends a message to all other members.
func (p Post) Broadcast(m message.Message) { p.c.broadcast(m) }

// Serve has the driver answer a pull from the log.
func (p Post) Serve(s Serve) { p.c.out.Serve = append(p.c.out.Serve, s) }

// Answer has the driver tell a client the outcome that the executor already knows.
func (p Post) Answer(r *message.Request) { p.c.out.Answer = append(p.c.out.Answer, *r) }

// Refuse has the driver tell a client that its request was rejected or evicted.
func (p Post) Refuse(r *message.Request) { p.c.out.Busy = append(p.c.out.Busy, *r) }

// SyncAhead sets Output.SyncAhead, which can only cause a further sync.
func (p Post) SyncAhead(on bool) { p.c.out.SyncAhead = on }
