package virtual

import "time"

// Costs gives the CPU time of each kind of work on one core. DefaultCosts were measured with microbenchmarks on an AMD
// EPYC at 2.6 GHz with SHA extensions and Go 1.26.8.
type Costs struct {
	Sign   time.Duration // making an Ed25519 signature
	Verify time.Duration // verifying a single signature
	Batch  []Batch       // verifying signatures in batches, in order of increasing Size

	Frame time.Duration // handling a frame at one end
	Wake  time.Duration // a write, or a read that had to wait
	Turn  time.Duration // one iteration of the protocol loop
	Step  time.Duration // each message in the protocol loop
	Block time.Duration // logging, linking and executing a block, excluding its requests
	// Request is what a request with one operation costs each replica: parsing, storing, executing, replying and
	// garbage collection. Each further operation in the request costs Operation: finding it, executing it and packing
	// its result. The model assumes that all other work is done once per request or is covered by the costs per byte.
	Request, Operation time.Duration

	// Costs per byte, in picoseconds.
	Hash int // hashing a block body
	Wire int // sending or receiving
	Log  int
}

// Batch is the cost per signature in a batch of at least Size signatures.
type Batch struct {
	Size int
	Each time.Duration
}

const us = float64(time.Microsecond)

// DefaultCosts returns the costs for a kind of link: "tls", "tcp" or "memory".
func DefaultCosts(link string) Costs {
	c := Costs{
		Sign: micro(11.2), Verify: micro(17.3),
		Batch: []Batch{
			{1, micro(17.3)}, {7, micro(16.9)}, {21, micro(14.2)}, {67, micro(13.5)}, {256, micro(11.5)}, {1024, micro(10)},
		},
		Frame: micro(0.165), Turn: micro(1), Step: micro(0.5), Block: micro(5), Request: micro(0.5), Operation: micro(0.15),
		Hash: 550, Log: 250,
	}
	switch link {
	case "tls":
		c.Wake, c.Wire = micro(3.3), 730
	case "tcp":
		c.Wake, c.Wire = micro(3.3), 120
	default:
		c.Wake, c.Wire = micro(0.13), 30
	}
	return c
}

func micro(x float64) time.Duration { return time.Duration(x * us) }

func perByte(picoseconds, bytes int) time.Duration {
	return time.Duration(int64(picoseconds) * int64(bytes) / 1000)
}

// batch returns the cost of verifying n signatures together.
func (c *Costs) batch(n int) time.Duration {
	each := c.Verify
	for _, b := range c.Batch {
		if n >= b.Size {
			each = b.Each
		}
	}
	return time.Duration(n) * each
}

// coding returns the approximate CPU time of encoding or decoding a body for n replicas, without hashing.
func coding(n, bytes int) time.Duration { return micro(2.5*float64(n)) + perByte(200+20*n, bytes) }
