package refound

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// chooseGenesis derives the new genesis from the old one, of which only the members and the origin change.
func (p *plan) chooseGenesis() (err error) {
	g := &p.Genesis
	*g = p.backup.Genesis
	g.Origin = new(*p.backup.Origin)
	if g.Members, err = p.editMembers(p.lastVoters()); err != nil {
		return err
	}
	_, members, err := g.Cluster()
	if err != nil {
		return fmt.Errorf("the new members: %w", err)
	}
	if members.Quorums().F() == 0 && !p.Settings.AllowFewer {
		return fmt.Errorf("the %d new members cannot tolerate a fault; use --replace instead of --remove", members.Len())
	}
	g.Origin.Nonce = p.chooseNonce()
	p.Cluster = idOf(g)
	return nil
}

// chooseNonce draws a nonce, unless one is given or the first organization is repeating its command.
func (p *plan) chooseNonce() (nonce message.Digest) {
	if !p.Nonce.IsZero() {
		return p.Nonce
	}
	if earlier := p.current.Origin; earlier != nil {
		repeated, current := p.Genesis, idOf(&p.current)
		repeated.Origin = new(*repeated.Origin)
		repeated.Origin.Nonce = earlier.Nonce
		givenUp := p.StartOver && p.mayHaveVoted(current)
		if idOf(&repeated) == current && !givenUp {
			return earlier.Nonce
		}
	}
	_, _ = rand.Read(nonce[:]) // it never fails
	return nonce
}

// lastVoters returns the voters of the backup's last epoch. Addresses are no part of the id, so they are the newest
// known ones.
func (p *plan) lastVoters() (voters []message.Member) {
	_, addresses, _ := genesis.Read(p.Old.GenesisFile, nil, nil) // Open has read it
	book := make(addrbook.Book)
	maps.Copy(book, addresses)
	for epoch := range p.history.Epoch() {
		maps.Copy(book, addrbook.Next(book, p.history.Through(epoch+1).Members()))
	}
	for _, m := range p.backup.Epochs.Members().List() {
		if m.Power == 0 {
			p.warn("member %d was an observer, which a genesis cannot list; add it again with 'twothirds member add'", m.ID)
			continue
		}
		m.Address = book[m.Key]
		voters = append(voters, m)
	}
	return voters
}

func (p *plan) editMembers(members []message.Member) ([]message.Member, error) {
	edited := slices.Clone(p.Remove)
	for _, m := range p.Replace {
		edited = append(edited, m.ID)
	}
	var ids []message.ReplicaID
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	for i, id := range edited {
		if !slices.Contains(ids, id) || slices.Contains(edited[:i], id) {
			return nil, fmt.Errorf("member %d: --replace and --remove may name each of the backup's voters once, which are %v", id, ids)
		}
	}
	for _, next := range p.Replace {
		m := &members[slices.Index(ids, next.ID)]
		m.Key, m.Address = next.Key, cmp.Or(next.Address, m.Address)
	}
	members = slices.DeleteFunc(members, func(m message.Member) bool { return slices.Contains(p.Remove, m.ID) })
	return members, checkAddresses(members)
}

func checkAddresses(members []message.Member) error {
	for i, m := range members {
		address, err := setup.MemberAddress(m.Address)
		taken := slices.ContainsFunc(members[:i], func(other message.Member) bool {
			return genesis.SameAddress(configfile.Address(address), configfile.Address(other.Address))
		})
		if err != nil || taken {
			return fmt.Errorf("the address %q of member %d cannot be dialled, or is also another member's; set addresses with --replace ID=KEY@ADDRESS", m.Address, m.ID)
		}
	}
	return nil
}

func indexOfKey(members []message.Member, key message.PublicKey) int {
	return slices.IndexFunc(members, func(m message.Member) bool { return m.Key == key })
}
