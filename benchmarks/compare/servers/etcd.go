package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

const (
	etcdName    = "etcd"
	etcdMembers = 3
)

// etcd is the store that twothirds is compared with.
type etcd struct {
	program etcdProgram
	trust   *tls.Config
	spread  bool
	members []*member

	// These are from the last call of term.
	leader   *member
	revision int64
}

// member is one etcd server.
type member struct {
	name                      string
	peerURL, grpcURL, httpURL string
	process                   *harness.Process
	control                   grpcConn // for the calls that are not measured
}

func startEtcd(ctx context.Context, h *host, program etcdProgram, spread bool) (e *etcd, err error) {
	e = &etcd{program: program, trust: h.trust, spread: spread}
	for i := range etcdMembers {
		a, err := freeAddresses(3)
		if err != nil {
			return nil, err
		}
		m := &member{name: fmt.Sprint(etcdName, i), peerURL: "https://" + a[0], grpcURL: "https://" + a[1], httpURL: "https://" + a[2]}
		if !program.hasHTTPFlag {
			m.httpURL = m.grpcURL
		}
		e.members = append(e.members, m)
	}
	for _, m := range e.members {
		if m.process, err = h.start(m.name, program.path, program.args(m, e.members)...); err != nil {
			return nil, err
		}
	}
	for _, m := range e.members {
		if err := awaitURL(ctx, e.trust, m.httpURL+"/health"); err != nil {
			return nil, err
		}
		if m.control, err = dialGRPC(e.trust, m.grpcURL); err != nil {
			return nil, err
		}
		h.onClose(m.control.Close)
	}
	_, err = e.term(ctx)
	return e, err
}

func (e *etcd) about() string {
	return fmt.Sprintf("etcd %s (%s): %d servers, TLS, synced logs", e.program.version, e.program.path, etcdMembers)
}

func (e *etcd) routes(l load) []route {
	dial := func(m *member) (conn, error) {
		if l.http {
			return jsonConn{newWebClient(e.trust, m.httpURL)}, nil
		}
		return dialGRPC(e.trust, m.grpcURL)
	}
	toLeader := route{etcdName, func(context.Context, int) (conn, error) { return dial(e.leader) }}
	if !e.spread {
		return []route{toLeader}
	}
	toAll := route{etcdName + "-spread", func(_ context.Context, i int) (conn, error) { return dial(e.members[i%etcdMembers]) }}
	return []route{toLeader, toAll}
}

func (e *etcd) usage() (all []usage) {
	for _, m := range e.members {
		cpu, resident, _ := m.process.Usage()
		all = append(all, usage{m.name, cpu, resident})
	}
	return all
}

func (e *etcd) milestones(ctx context.Context) (milestones, error) {
	term, err := e.term(ctx)
	return milestones{leaders: term}, err
}

func (e *etcd) term(ctx context.Context) (term uint64, err error) {
	err = wait.Until(ctx, func(ctx context.Context) error {
		for _, m := range e.members {
			status, err := m.control.Status(ctx, m.grpcURL)
			if err != nil {
				return err
			}
			if status.Leader == status.Header.MemberId {
				e.leader = m
				e.revision = status.Header.Revision
				term = status.RaftTerm
				return nil
			}
		}
		return errors.New("etcd has no leader")
	})
	return term, err
}

func (e *etcd) fill(ctx context.Context, page []entry) error {
	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	var puts []clientv3.Op
	for _, each := range page {
		puts = append(puts, clientv3.OpPut(string(each.key()), string(each.value())))
	}
	_, err := e.leader.control.Txn(ctx).Then(puts...).Commit()
	return err
}

// maintain compacts the history of the keys, so that later rounds do not find a larger database.
func (e *etcd) maintain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	_, err := e.leader.control.Compact(ctx, e.revision, clientv3.WithCompactPhysical())
	return err
}

// verify reads all values from each member.
func (e *etcd) verify(ctx context.Context, want *model) error {
	for _, m := range e.members {
		err := want.verify(ctx, m.control.scan)
		if err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return nil
}
