package message

import "slices"

// checkClientRequests checks a client's requests except for their own signatures.
func (d *Door) checkClientRequests(key PublicKey, m *Requests) error {
	if m.Overdue || slices.ContainsFunc(m.List, func(r Request) bool { return r.Client != key }) {
		return ErrSender
	}
	if m.From > 0 {
		return d.checkList(m.List, 1)
	}
	return d.checkList(m.List, d.limits.Requests)
}

func (d *Door) checkRequests(list []Request, most int) error {
	if err := d.checkList(list, most); err != nil {
		return err
	}
	_, err := d.checkSignatures(list)
	return err
}

// checkList checks requests except for their own signatures.
func (d *Door) checkList(list []Request, most int) error {
	if len(list) == 0 || len(list) > most {
		return ErrForm
	}
	for i := range list {
		if err := d.checkRequest(&list[i]); err != nil {
			return err
		}
	}
	return nil
}

// checkRequest checks a request except for its own signature.
func (d *Door) checkRequest(r *Request) error {
	switch err := r.check(); {
	case err != nil:
		return err
	case !d.signed && r.Sig != nil:
		return ErrForm
	case r.Type == RequestLevel:
		return d.checkLevelRequest(r)
	case r.Type == RequestChange, r.Type == RequestStep:
		return d.checkChangeRequest(r)
	case len(r.Op) > d.limits.OpBytes:
		return ErrForm
	}
	return nil
}

// checkForwarded checks requests that a replica forwards, except for their own signatures. If clients do not sign, a
// replica may send only its own requests (spec X6).
func (d *Door) checkForwarded(from ReplicaID, m *Requests) error {
	if m.From != 0 {
		return ErrSender
	}
	if !d.signed {
		key := d.members.list[d.members.Index(from)].Key
		for i := range m.List {
			if m.List[i].Client != key {
				return ErrSender
			}
		}
	}
	return d.checkList(m.List, d.limits.Requests)
}
