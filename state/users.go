package state

import (
	"cmp"
	"math/bits"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/storequery"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// RequireSignatures makes every later operation an envelope of package state/signed. The store verifies the signature
// and uses up the nonce. Config.Apply then gets only the payload, and its refusal is final. Only Config.Migrate may call
// this method. From edition 1 on, a repeated envelope gets its first outcome, and queries may be signed too. From edition 3
// on, the voters keep the agreed time fresh, so that those queries expire, and the store itself refuses a withdrawal.
//
// The name keeps an operation for one deployment from being replayed in another, so take it from [Tx.InitialData]. The
// migration fails unless signed.CheckDeployment accepts it. From edition 1 on, the call does nothing if the deployment
// already has a name, because another name would refuse the repeats of envelopes that have succeeded.
func (tx *Tx) RequireSignatures(deployment string) {
	tx.requireMigration("RequireSignatures")
	if tx.edition() >= 1 && tx.deployment() != "" {
		return
	}
	if err := signed.CheckDeployment(deployment); err != nil {
		tx.end(err)
	}
	tx.put(deploymentKey, []byte(deployment))
}

// User returns the public key that has signed the operation or the query, as crypto.FormatPublic writes it. It is empty
// for an anonymous query, outside Config.Apply and Config.Query, and without [Tx.RequireSignatures]. Anybody can make a
// key, so check what that user may do.
//
// Signed queries need edition 1. They expire by the agreed time, which advances with the operations of clients, so a copy
// stays usable while the cluster is idle. Before edition 3, that time advances only after [Tx.RequireFreshNow].
func (v *View) User() string { return v.user }

func (v *View) deployment() string { return string(v.get(deploymentKey)) }

// authenticate verifies an envelope and claims its nonce (spec X20). It returns the payload to execute, or else the reply
// to a repeat.
func (x *execution) authenticate(tx *Tx, op []byte) (payload, reply []byte, err error) {
	e, err := signed.Parse(op)
	switch {
	case err != nil:
		return nil, nil, err
	case e.Deployment != x.signedFor:
		return nil, nil, signed.ErrDeployment
	case !tx.Verify(e.User, e.Message, e.Signature):
		return nil, nil, signed.ErrSignature
	}
	tx.user = crypto.FormatPublic(e.User)
	if !x.remembers {
		return e.Payload, nil, tx.useNonce(e.Nonce)
	}
	reply, err = tx.reserveNonce(op, e)
	return e.Payload, reply, err
}

// interprets reports whether the store looks into a query. Edition 0 passes every query to the application as it is.
func (v *View) interprets(query []byte) bool {
	return signed.IsQuery(query) && (v.get(versionKey) == nil || v.edition() > 0)
}

// answerOwnQuery answers a query of package storequery, and returns nil for any other.
func (v *View) answerOwnQuery(query []byte) []byte {
	user, asksNonce := storequery.ParseNonce(query)
	asksTime := string(query) == storequery.Time
	switch {
	case asksNonce && v.interprets(query) && v.takesUnsigned():
		return storequery.Unsigned(query)
	case asksNonce && v.interprets(query):
		w := v.window(crypto.FormatPublic(user))
		return storequery.Answer(query, w.highestNonce())
	case asksTime && v.interprets(query):
		return storequery.Answer(query, v.marks().Now/uint64(time.Second))
	}
	return nil
}

// takesUnsigned reports whether the rules are known to require no signatures. Before block 1, only a trial can show that.
func (v *View) takesUnsigned() bool {
	if v.get(versionKey) == nil {
		return v.store.tried && v.store.triedDeployment == ""
	}
	return v.deployment() == ""
}

// authenticateQuery returns what Config.Query gets of a query, and sets the user if it is signed.
//
// A new cluster may have no block until its first operation, so no migration has named the edition and the deployment.
// Until then, the name comes from the replica's trial of the migrations. The state is empty and has nothing to disclose,
// so any name passes if no trial has given one.
func (v *View) authenticateQuery(query []byte) ([]byte, error) {
	if !v.interprets(query) {
		return query, nil
	}
	q, err := signed.ParseQuery(query)
	deployment := v.deployment()
	if v.get(versionKey) == nil {
		deployment = cmp.Or(v.store.triedDeployment, q.Deployment)
	}
	switch {
	case err != nil:
		return nil, err
	case q.Deployment != deployment:
		return nil, signed.ErrQueryDeployment
	case v.isLaterThan(q.Expires):
		return nil, signed.ErrQueryExpired
	case crypto.ValidatePublic(q.User) != nil && v.edition() >= 3, !verifier.Verify(q.User, q.Message, q.Signature):
		return nil, signed.ErrSignature
	}
	v.user = crypto.FormatPublic(q.User)
	return q.Payload, nil
}

// isLaterThan compares the agreed time with any number of seconds since 1970.
func (v *View) isLaterThan(seconds uint64) bool {
	overflow, nanoseconds := bits.Mul64(seconds, uint64(time.Second))
	return overflow == 0 && v.marks().Now > nanoseconds
}

// expectEnvelope predicts the signature that authenticate will verify.
func expectEnvelope(deployment string, op []byte) *Signature {
	e, err := signed.Parse(op)
	if err != nil || e.Deployment != deployment {
		return nil
	}
	return &Signature{Key: e.User, Message: e.Message, Bytes: e.Signature}
}
