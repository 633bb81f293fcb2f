package state

import (
	"bytes"
	"runtime"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Signature has the arguments of a call of [Tx.Verify] that Config.Expect predicts.
type Signature struct {
	Key            crypto.PublicKey
	Message, Bytes []byte
}

// Verify reports whether signature is key's signature of message, as crypto.Ed25519 does. It is much faster if Config.Expect
// has predicted its arguments. From edition 3 on, it is false for a key under which anyone can sign, such as the zero key.
//
// The message must cover the deployment and a nonce.
func (tx *Tx) Verify(key crypto.PublicKey, message, signature []byte) bool {
	if len(signature) != crypto.SignatureSize {
		return false
	}
	if crypto.ValidatePublic(key) != nil && tx.edition() >= 3 {
		return false
	}
	if valid, found := tx.predictions.find(Signature{key, message, signature}); found {
		return valid
	}
	return verifier.Verify(key, message, signature)
}

// verifier is a variable so that tests can count its calls.
var verifier crypto.Verifier = crypto.Ed25519{}

const (
	// batchMax is the size beyond which a batch saves little more, while one forgery in it costs more.
	batchMax = 64
	// predictedBytesMax bounds the memory of a block's predictions. Later operations are verified one by one.
	predictedBytesMax = 8 << 20
	// predictionOverhead is about what a prediction takes besides two copies of its arguments.
	predictionOverhead = 256
)

// predictions holds the predicted signatures of a block, which are verified while the block is executed (spec X18).
type predictions struct {
	places  map[string]place // by Signature.identity
	ready   <-chan *batch    // those that nobody has taken
	workers sync.WaitGroup
}

type place struct {
	batch *batch
	index int
}

// batch is verified by the goroutine that takes it, which may be the executor.
type batch struct {
	keys                 []crypto.PublicKey
	messages, signatures [][]byte

	done  chan struct{}
	valid [batchMax]bool
}

func newBatch() *batch { return &batch{done: make(chan struct{})} }

// identity is unambiguous, because callers have checked the length of the signature.
func (s Signature) identity() []byte { return slices.Concat(s.Key[:], s.Bytes, s.Message) }

// predict begins to verify the signatures that the operations will probably need. The caller must call wait.
func (s *Store) predict(ops []pbft.Op, deployment string) *predictions {
	if s.cfg.Expect == nil && deployment == "" || len(ops) < 2 {
		return nil
	}
	batches := (len(ops) + batchMax - 1) / batchMax
	ready := make(chan *batch, batches+1)
	defer close(ready)
	p := &predictions{places: make(map[string]place, len(ops)), ready: ready}
	for range min(runtime.GOMAXPROCS(0), batches) - 1 { // the executor needs a processor, and verifies too
		p.workers.Go(func() {
			for b := range ready {
				b.verify()
			}
		})
	}
	open, room := newBatch(), predictedBytesMax
	var read reads
	for _, op := range ops {
		expected := s.expect(op, deployment, &read)
		if expected == nil || len(expected.Bytes) != crypto.SignatureSize {
			continue
		}
		room -= predictionOverhead + 2*len(expected.Message)
		if room < 0 {
			break
		}
		p.add(open, *expected)
		if len(open.keys) == batchMax {
			ready <- open
			open = newBatch()
		}
	}
	ready <- open
	return p
}

// expect predicts the signature of an envelope, or calls Config.Expect so that it cannot affect the state or a result.
// In every edition, its calls for a block share the limit of one call, and read is what they have used.
func (s *Store) expect(op pbft.Op, deployment string, read *reads) *Signature {
	if deployment != "" {
		return expectEnvelope(deployment, op.Data)
	}
	v := &View{store: s, read: *read, readLimit: callReadLimit}
	s.running.begin(extension.Call{Function: "Expect", Client: op.Client, Data: op.Data})
	defer func() {
		s.running.end()
		*read = v.read
		v.store = nil
		_ = recover() // a prediction may meet a state that the operation itself never would
		s.must(s.db.Err())
	}()
	op.Data = bytes.Clone(op.Data)
	return s.cfg.Expect(v, op)
}

// add copies a signature into a batch, unless it has been predicted before.
func (p *predictions) add(b *batch, s Signature) {
	identity := s.identity()
	if _, known := p.places[string(identity)]; known {
		return
	}
	p.places[string(identity)] = place{b, len(b.keys)}
	copied := identity[len(s.Key):]
	b.keys = append(b.keys, s.Key)
	b.signatures = append(b.signatures, copied[:len(s.Bytes)])
	b.messages = append(b.messages, copied[len(s.Bytes):])
}

// find returns the verdict on a signature, if exactly that one was predicted.
func (p *predictions) find(s Signature) (valid, found bool) {
	if p == nil {
		return false, false
	}
	at, found := p.places[string(s.identity())]
	if !found {
		return false, false
	}
	p.await(at.batch)
	return at.batch.valid[at.index], true
}

// await verifies other batches until the needed one is done.
func (p *predictions) await(needed *batch) {
	for {
		select {
		case <-needed.done:
			return
		default:
		}
		next, ok := <-p.ready
		if !ok {
			<-needed.done
			return
		}
		next.verify()
	}
}

// wait drops the batches that nobody has needed. It returns when the workers have ended, so that those of several
// blocks never pile up.
func (p *predictions) wait() {
	if p == nil {
		return
	}
	for range p.ready {
	}
	p.workers.Wait()
}

func (b *batch) verify() {
	defer close(b.done)
	all := verifier.VerifyAll(b.keys, b.messages, b.signatures)
	for i, key := range b.keys {
		b.valid[i] = all || verifier.Verify(key, b.messages[i], b.signatures[i])
	}
}
