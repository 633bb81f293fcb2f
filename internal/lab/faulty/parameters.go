package faulty

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// parameter is one field of a Member.
type parameter struct {
	name    string
	field   any // a *time.Duration, a *bool, a number, or the *[]int of the replicas
	percent int // of random members that have it; a search never tries one with 0
	about   string
}

// number is a field with its limit, and the values that a search tries.
type number struct {
	value *int
	most  int
	tried []int
}

const (
	delayMax = time.Minute
	rateMax  = 10_000
	sizeMax  = 60_000
)

func (m *Member) parameters() []parameter {
	rates := []int{5, 25, 100, 400}
	return []parameter{
		{"replicas", &m.Replicas, 100, "the faulty replicas, at most f (default 1)"},

		{"direct", &m.Direct, 80, "requests that come from their clients"},
		{"forwarded", &m.Forwarded, 65, "requests that other members forward"},
		{"overdue", &m.Overdue, 60, "requests that other members report as overdue"},
		{"client", &m.Client, 25, "one client's requests, however they arrive"},
		{"ramp", number{&m.Ramp, 1000, []int{10, 25, 50, 100}}, 20, "per cent of its view's age that it adds to direct as the primary"},
		{"proposals", &m.Proposals, 15, "its proposals"},
		{"pieces", &m.Pieces, 20, "the pieces of blocks that it disperses or forwards"},
		{"votes", &m.Votes, 40, "its votes under a correct primary"},
		{"checkpoints", &m.Checkpoints, 20, "its checkpoints"},
		{"view-changes", &m.ViewChanges, 20, "its VIEW-CHANGEs"},
		{"new-views", &m.NewViews, 10, "its NEW-VIEWs"},
		{"statuses", &m.Statuses, 10, "its statuses, which include answers to pings"},
		{"blocks", &m.Blocks, 20, "its answers to pulls"},
		{"replies", &m.Replies, 40, "its replies to clients"},

		{"filler", number{&m.Filler, rateMax, []int{3, 5, 25}}, 60, "requests per second that it makes up and orders as the primary"},
		{"own", number{&m.Own, rateMax, rates}, 15, "requests per second that it floods under its own key"},
		{"invented", number{&m.Invented, rateMax, rates}, 20, "requests per second that it floods under invented keys"},
		{"size", number{&m.Size, sizeMax, []int{64, 1024, 16384, sizeMax}}, 40, "bytes in each operation of a flood (default: it only opens sessions) or of colluding clients"},
		{"bundle", number{&m.Bundle, message.BundleMax, []int{16, message.BundleMax}}, 40, "operations in each request of a flood, within 60,000 bytes"},
		{"flood-reads", &m.FloodReads, 30, "those bundles hold ordered queries"},
		{"flood-overdue", &m.FloodOverdue, 40, "it reports the requests of a flood as overdue"},
		{"flood-leading", &m.FloodLeading, 50, "it floods only under a faulty primary"},
		{"flood-before", &m.FloodBefore, 25, "it floods only, or also, under the predecessor of a faulty primary"},
		{"pulls", &m.Pulls, 5, "it keeps pulling the chain from its start"},
		{"forged", number{&m.Forged, rateMax, rates}, 4, "frames per second of 256 requests, one of which is forged"},
		{"sessionless", number{&m.Sessionless, rateMax, rates}, 4, "frames per second of 256 valid requests without a session"},
		{"unproposed", number{&m.Unproposed, rateMax, rates}, 4, "valid blocks per second of 256 requests, which nobody has proposed"},

		{"cover", number{&m.Cover, rateMax, []int{5, 25, 60, 100}}, 25, "requests per second that clients send to all, and it orders at once (class C)"},
		{"fill", number{&m.Fill, rateMax, rates}, 10, "requests per second with which clients beside it fill its blocks (class C)"},
		{"frame", number{&m.Frame, rateMax, rates}, 10, "requests per second that clients send only to a correct primary's backups (class C)"},
		{"overload", number{&m.Overload, rateMax, rates}, 10, "requests per second that clients send to a faulty primary's predecessor (class C)"},
		{"large", number{&m.Large, rateMax, []int{50, 200}}, 40, "one in this many of those clients' operations has 60,000 bytes"},
		{"clients-complain", &m.ClientsComplain, 20, "a client complains to all about every correct primary (class C)"},

		{"mute", &m.Mute, 40, "it claims that it cannot vote in this view"},
		{"lagging", &m.Lagging, 30, "it claims three quarters of the cluster's pace"},
		{"behind", &m.Behind, 30, "it claims that its execution is behind"},
		{"ahead", &m.Ahead, 15, "it claims to have decided far more than it has"},
		{"full-window", &m.FullWindow, 30, "it claims to have no stable checkpoint"},
		{"no-tip", &m.NoTip, 30, "it claims to hold no block"},
		{"suspect", &m.Suspect, 40, "it constantly suspects every correct primary"},
		{"complain", &m.Complain, 30, "it complains about every correct primary"},

		{"overstay", &m.Overstay, 50, "it does not hand over at the end of its term"},
		{"feign-pull", &m.FeignPull, 5, "it claims that it must pull blocks before its NEW-VIEW, and never sends that"},
		{"starve", number{&m.Starve, 100, []int{1, 2}}, 15, "correct successors of a faulty primary that get no blocks or votes from it"},

		{"convicted", &m.Convicted, 0, "it gives the others evidence against itself, and tries to lead anyway"},
		{"avoided", &m.Avoided, 0, "the correct members list it under avoid"},
	}
}

// Help lists the parameters, one on each line.
func Help() string {
	var b strings.Builder
	for _, p := range new(Member).parameters() {
		form := p.name
		switch p.field.(type) {
		case *time.Duration:
			form += "=DELAY"
		case number:
			form += "=N"
		case *[]int:
			form += "=A+B"
		}
		fmt.Fprintf(&b, "  %-20s %s\n", form, p.about)
	}
	return b.String()
}

func (p *parameter) set(text string) (err error) {
	switch f := p.field.(type) {
	case *time.Duration:
		*f, err = parseDelay(text)
	case *[]int:
		*f, err = parseReplicas(text)
	case number:
		*f.value, err = strconv.Atoi(text)
		if err != nil || *f.value < 0 || *f.value > f.most {
			return fmt.Errorf("want a number from 0 to %d", f.most)
		}
	case *bool:
		if text != "" {
			return errors.New("it takes no value")
		}
		*f = true
	}
	return err
}

func parseDelay(text string) (time.Duration, error) {
	if text == "omit" {
		return Omit, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > delayMax {
		return 0, fmt.Errorf("want omit, or a delay such as 20ms of at most %v", delayMax)
	}
	return d, nil
}

func parseReplicas(text string) (list []int, err error) {
	for part := range strings.SplitSeq(text, "+") {
		i, err := strconv.Atoi(part)
		if err != nil || i < 0 || slices.Contains(list, i) {
			return nil, errors.New("want the numbers of different replicas, such as 1 or 1+2")
		}
		list = append(list, i)
	}
	slices.Sort(list)
	return list, nil
}

// text returns the parameter with its value, or "" if it is zero.
func (p *parameter) text() string {
	switch f := p.field.(type) {
	case *time.Duration:
		if *f == Omit {
			return p.name + "=omit"
		}
		if *f > 0 {
			return p.name + "=" + f.String()
		}
	case *[]int:
		var list []string
		for _, i := range *f {
			list = append(list, strconv.Itoa(i))
		}
		return p.name + "=" + strings.Join(list, "+")
	case number:
		if *f.value > 0 {
			return p.name + "=" + strconv.Itoa(*f.value)
		}
	case *bool:
		if *f {
			return p.name
		}
	}
	return ""
}
