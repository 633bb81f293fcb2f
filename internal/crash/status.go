package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/setup"
)

const (
	patience  = time.Minute // A condition that takes longer to come true is a failure.
	pollEvery = 10 * time.Millisecond
)

var statusClient = http.Client{Timeout: 2 * time.Second}

// status returns the status page of a replica, or nil if the replica does not answer. No replica is Byzantine or loses
// synced data, so the run fails if the page shows evidence of equivocation or a replica that has given up its vote.
func (c *cluster) status(id int) *setup.Report {
	response, err := statusClient.Get(fmt.Sprintf("http://%s/status", c.admin[id]))
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	s := &setup.Report{Room: &setup.Room{}}
	if json.NewDecoder(response.Body).Decode(s) != nil {
		return nil
	}
	if len(s.Evidence) > 0 {
		c.fail(fmt.Errorf("replica %d has evidence that a replica signed conflicting messages", id))
	}
	if s.Learner != "" {
		c.fail(fmt.Errorf("replica %d has become a learner: %s", id, s.Learner))
	}
	return s
}

// await polls a condition until it holds. It returns early if the run has failed.
func (c *cluster) await(what string, holds func() bool) error {
	for end := time.Now().Add(patience); c.ctx.Err() == nil && !holds(); time.Sleep(pollEvery) {
		if time.Now().After(end) {
			return fmt.Errorf("timed out after %v waiting until %s%s", patience, what, c.describe())
		}
	}
	return context.Cause(c.ctx)
}

// awaitEach waits for each of some replicas in turn until its status satisfies a condition.
func (c *cluster) awaitEach(what string, ids []int, holds func(*setup.Report) bool) error {
	for _, id := range ids {
		err := c.await(fmt.Sprintf("replica %d %s", id, what), func() bool {
			s := c.status(id)
			return s != nil && holds(s)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// describe returns a line about each replica.
func (c *cluster) describe() string {
	var b strings.Builder
	for id := range replicas {
		fmt.Fprintf(&b, "\nreplica %d: ", id)
		if s := c.status(id); s == nil {
			b.WriteString("no answer")
		} else {
			fmt.Fprintf(&b, "view=%d target=%d decided=%d executed=%d stable=%d first=%d links=%d state=%.12s waiting=%q floor=%q",
				s.View, s.Target, s.Decided, s.Executed, s.Stable, s.Room.First, s.Links, s.State, s.Waiting, s.Room.Floor)
		}
	}
	return b.String()
}
