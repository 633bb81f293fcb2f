package pulls

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The pull window limits the bytes of the ranges that are outstanding. It follows the time of the answers, so that it
// fills a wide link, and few answers queue on a narrow one (spec N9).

// window returns how many bytes of answers may be outstanding.
func (a *prefetch) window() int { return pullsFirst*answerLeast + a.extra }

// answer returns the part of the window that one pull takes.
func (a *prefetch) answer() int { return max(min(a.window()/pullsFirst, a.answerMax), answerLeast) }

// span returns the number of blocks that one pull asks for. Until their size is known, that is one.
func (a *prefetch) span() message.Seq {
	if a.block == 0 {
		return 1
	}
	return message.Seq(min(max(min(a.answer(), a.answerMax)/a.block, 1), AnswerBlocks))
}

// adapt widens the window by one pull after a prompt answer, and narrows it after one that took longer than target.
// Answers then do not queue on a narrow link, where they would time out and be requested twice.
func (a *prefetch) adapt(took, target clock.Duration) {
	switch {
	case took <= target/2:
		a.extra = min(a.extra+a.answer(), PrefetchBytes)
	case took > target:
		a.extra = max(a.extra-a.answer(), (pullsLeast-pullsFirst)*answerLeast)
	}
}

// fits reports whether one more pull may be outstanding, if an answer has at most so many bytes.
func (a *prefetch) fits(answer int, now clock.Instant) bool {
	count := 1
	for i := range a.pulls {
		count += part.Btoi(a.awaited(&a.pulls[i], now))
	}
	within := count <= pullsLeast || count*max(a.answer(), a.block) <= a.window()
	return within && a.bytes()+count*answer <= PrefetchBytes
}
