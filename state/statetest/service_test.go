package statetest_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// service has signed users, holds that expire, and a second version that renames the balances. An operation is "USER
// NONCE VERB ARGUMENT SIGNATURE".
type service struct {
	mistake string
	cache   map[string]uint64
}

func release(newest uint32, mistake string) state.Config {
	s := &service{mistake, make(map[string]uint64)}
	return state.Config{
		Apply:  func(tx *state.Tx, op pbft.Op) ([]byte, error) { return s.apply(tx, string(op.Data)) },
		Expire: s.expire, Migrate: s.migrate, Query: s.query, NewestVersion: newest,
	}
}

func number(stored []byte) uint64 {
	n, _ := strconv.ParseUint(string(stored), 10, 64)
	return n
}

func add(tx *state.Tx, key string, n uint64) { tx.Set(key, fmt.Append(nil, number(tx.Get(key))+n)) }

// mac stands for a signature, and is much cheaper.
func mac(payload []byte) []byte { return new(sha256.Sum256(payload))[:] }

func balanceKey(v *state.View, user string) string {
	if v.Version() == 0 || v.Get("old/"+user) != nil {
		return "old/" + user
	}
	return "new/" + user
}

func (s *service) apply(tx *state.Tx, op string) ([]byte, error) {
	f := strings.Split(op, " ")
	if len(f) != 5 {
		return nil, errors.New("malformed")
	}
	next := number(tx.Get("nonce/" + f[0]))
	if s.mistake == "cache" {
		next = max(next, s.cache[f[0]])
		s.cache[f[0]] = next
	}
	add(tx, "nonce/"+f[0], 1)
	if s.mistake == "early Keep" {
		tx.Keep()
	}
	valid := f[4] == hex.EncodeToString(mac([]byte(strings.Join(f[:4], " "))))
	if !valid && (s.mistake != "signature" || f[2] != "release") {
		return nil, errors.New("wrong signature")
	}
	if f[1] != fmt.Sprint(next) && s.mistake != "nonce" {
		return nil, errors.New("wrong nonce")
	}
	if s.mistake != "no Keep" {
		tx.Keep()
	}
	switch f[2] {
	case "deposit":
		return nil, s.deposit(tx, f[0], number([]byte(f[3])))
	case "hold":
		return s.hold(tx, f[0], number([]byte(f[3])))
	case "release":
		return nil, s.release(tx, f[0], f[3])
	}
	return nil, errors.New("unknown verb")
}

func (s *service) deposit(tx *state.Tx, user string, amount uint64) error {
	if amount > math.MaxUint64-number(tx.Get("total")) && s.mistake != "overflow" {
		return errors.New("too much")
	}
	add(tx, "total", amount)
	add(tx, balanceKey(&tx.View, user), amount)
	switch s.mistake {
	case "panic":
		add(tx, "shares", 100/amount)
	case "future":
		tx.Set("late", fmt.Append(nil, time.Now().Year() > 2100))
	case "past":
		tx.Set("early", fmt.Append(nil, time.Now().Year() < 2010))
	case "certificate":
		tx.Set("valid", fmt.Append(nil, time.Now().Year() > 2020 && time.Now().Year() < 2100))
	case "zone":
		tx.Emit([]byte(time.Unix(0, 0).Format(time.DateOnly)))
	case "environment":
		tx.Set("fee", []byte(os.Getenv("SERVICE_FEE")))
	case "random":
		return fmt.Errorf("incident %d", rand.Int())
	case "processors":
		tx.Set("workers", fmt.Append(nil, runtime.GOMAXPROCS(0)))
	case "goroutines":
		order := make(chan byte, 3)
		for i := range byte(3) {
			go func() { order <- i }()
		}
		tx.Set("order", []byte{<-order, <-order, <-order})
	case "uses time":
		tx.Now()
	}
	return nil
}

func (s *service) hold(tx *state.Tx, user string, amount uint64) ([]byte, error) {
	if amount > number(tx.Get(balanceKey(&tx.View, user))) {
		return nil, errors.New("insufficient funds")
	}
	add(tx, balanceKey(&tx.View, user), -amount)
	add(tx, "holds", 1)
	id := string(tx.Get("holds"))
	if s.mistake == "block as id" {
		id = fmt.Sprint(tx.Block())
	}
	tx.Set("hold/"+id, fmt.Append(nil, user, " ", amount))
	tx.SetDeadlineAfter("hold/"+id, 10*time.Minute)
	if s.mistake == "Now().Add" {
		tx.SetDeadline("hold/"+id, tx.Now().Add(10*time.Minute))
	}
	return []byte(id), nil
}

func (s *service) release(tx *state.Tx, user, id string) error {
	if !bytes.HasPrefix(tx.Get("hold/"+id), []byte(user+" ")) && s.mistake != "owner" {
		return errors.New("not your hold")
	}
	if !strings.HasPrefix(s.mistake, "no cancel") {
		tx.CancelDeadline("hold/" + id)
	}
	return refund(tx, "hold/"+id)
}

func refund(tx *state.Tx, key string) error {
	user, amount, ok := bytes.Cut(tx.Get(key), []byte(" "))
	if !ok {
		return errors.New("no such hold")
	}
	tx.Delete(key)
	add(tx, balanceKey(&tx.View, string(user)), number(amount))
	return nil
}

func (s *service) expire(tx *state.Tx, name string) error {
	switch {
	case name == "migration":
		return s.migrate(tx)
	case s.mistake == "no cancel, ignored" && tx.Get(name) == nil:
		return nil
	case s.mistake == "endless":
		tx.SetDeadline(name, time.Time{})
		return nil
	case s.mistake != "no event":
		tx.Emit([]byte(name + " expired"))
	}
	return refund(tx, name)
}

// migrate renames one balance in each step.
func (s *service) migrate(tx *state.Tx) error {
	if tx.Version() == 0 {
		return nil
	}
	if s.mistake == "migration fails" && tx.Get("holds") != nil {
		return errors.New("unknown key")
	}
	if s.mistake == "step grows" && tx.Get("begun") == nil {
		tx.Set("begun", nil)
		tx.SetDeadline("migration", time.Time{})
		return nil
	}
	if s.mistake == "migration adds to Now" {
		tx.SetDeadline("migration", tx.Now().Add(time.Hour))
		return nil
	}
	for key, value := range tx.Prefix("old/") {
		tx.Set("new/"+key[len("old/"):], value)
		if s.mistake != "migration copies" {
			tx.Delete(key)
		}
		if !strings.HasSuffix(s.mistake, " grows") {
			tx.SetDeadline("migration", time.Time{})
			break
		}
	}
	return nil
}

func (s *service) query(v *state.View, q pbft.Query) ([]byte, error) {
	if s.mistake == "map order" {
		return fmt.Append(nil, slices.Collect(maps.Keys(maps.Collect(v.Prefix("nonce/"))))), nil
	}
	if s.mistake == "all keys" {
		return fmt.Append(nil, len(maps.Collect(v.Prefix("hold/")))), nil
	}
	if s.mistake == "all events" {
		return fmt.Append(nil, len(maps.Collect(v.Events(0)))), nil
	}
	return v.Get(balanceKey(v, string(q.Data))), nil
}
