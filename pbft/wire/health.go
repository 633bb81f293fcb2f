package wire

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
)

func (*encoder) fetchHealth(m *message.FetchHealth) *wirepb.FetchHealth {
	return &wirepb.FetchHealth{Nonce: m.Nonce, Problems: m.Problems, Mute: m.Mute, Waits: m.Waits}
}

func toFetchHealth(p *wirepb.FetchHealth) *message.FetchHealth {
	return &message.FetchHealth{Nonce: p.Nonce, Problems: p.Problems, Mute: p.Mute, Waits: p.Waits}
}

func (e *encoder) health(m *message.Health) *wirepb.Health {
	e.checkCount(len(m.Program), message.HealthProgramMax)
	return &wirepb.Health{
		Nonce: m.Nonce, Learner: m.Learner, Newcomer: m.Newcomer, AgeMillis: m.AgeMillis, BusyMillis: m.BusyMillis,
		Downloaded: m.Downloaded, DownloadSize: m.DownloadSize, Problems: m.Problems, Avoided: memberSet(&m.Avoided),
		Progress: wirepb.Progress{
			Epoch: uint64(m.Epoch), View: uint64(m.View), Target: uint64(m.Target), Decided: uint64(m.Decided), Executed: uint64(m.Executed),
			Margin: m.Margin, Condition: uint32(m.Condition), Mute: m.Mute, Waits: e.waits(m.Waits),
		},
		Versions: wirepb.Versions{
			Program: m.Program, Level: m.Level, LevelSupported: m.LevelSupported, Application: m.Application, ApplicationSupported: m.ApplicationSupported,
		},
	}
}

func toHealth(p *wirepb.Health) *message.Health {
	at, v := &p.Progress, &p.Versions
	return &message.Health{
		Nonce: p.Nonce, Learner: p.Learner, Newcomer: p.Newcomer, AgeMillis: p.AgeMillis, BusyMillis: p.BusyMillis,
		Downloaded: p.Downloaded, DownloadSize: p.DownloadSize, Problems: p.Problems, Avoided: toMemberSet(p.Avoided), Waits: toWaits(at.Waits),
		Epoch: message.Epoch(at.Epoch), View: message.View(at.View), Target: message.View(at.Target),
		Decided: message.Seq(at.Decided), Executed: message.Seq(at.Executed), Margin: at.Margin, Condition: uint8(at.Condition), Mute: at.Mute,
		Program: v.Program, Level: v.Level, LevelSupported: v.LevelSupported, Application: v.Application, ApplicationSupported: v.ApplicationSupported,
	}
}

func (e *encoder) waits(m *message.Waits) *wirepb.Waits {
	if m == nil {
		return nil
	}
	e.checkCount(len(m.Slow), message.SlowPrimariesMax)
	p := &wirepb.Waits{UsualMillis: m.UsualMillis}
	for _, s := range m.Slow {
		p.Slow = append(p.Slow, wirepb.SlowPrimary{Replica: uint32(s.Replica), WaitMillis: s.WaitMillis})
	}
	return p
}

func toWaits(p *wirepb.Waits) *message.Waits {
	if p == nil {
		return nil
	}
	m := &message.Waits{UsualMillis: p.UsualMillis}
	for _, s := range p.Slow {
		m.Slow = append(m.Slow, message.SlowPrimary{Replica: message.ReplicaID(s.Replica), WaitMillis: s.WaitMillis})
	}
	return m
}

func memberSet(s *message.MemberSet) *wirepb.MemberSet {
	bits := bytes.TrimRight(s[:], "\x00")
	if len(bits) == 0 {
		return nil
	}
	return &wirepb.MemberSet{Bits: bits}
}

func toMemberSet(p *wirepb.MemberSet) (s message.MemberSet) {
	if p != nil {
		copy(s[:], p.Bits) // a longer field is refused, because it does not encode to the same bytes
	}
	return s
}
