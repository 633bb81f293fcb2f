package faulty

const servesNobody = "direct=omit,forwarded=omit,overdue=omit,filler=5,overstay"

// known lists the attacks on the backups' patience, and on short terms (spec T11, T13). Each needs several parameters at once, and does little
// harm without any one of them, so random variation would seldom find it. The delays suit the default timeout floor.
var known = []string{
	"direct=1200ms,forwarded=1200ms,overdue=950ms,filler=5,overstay", // stays just within the patience
	"ramp=50,forwarded=700ms,overdue=450ms,filler=5,overstay",        // keeps clients from calling the backups
	"direct=omit,forwarded=omit,overdue=900ms,cover=60,overstay",     // earns credit
	servesNobody + ",suspect,frame=400,large=200",                    // spoils the records of correct primaries
	servesNobody + ",fill=40,size=16000,starve=1,suspect",            // makes its successor lag
	"feign-pull",
	servesNobody + ",complain", // shortens the terms of the others
	"direct=omit,forwarded=omit,overdue=900ms,cover=60,overstay,clients-complain",
	"ramp=50,forwarded=700ms,overdue=450ms,filler=5,overstay,own=10,size=60000,flood-before,complain", // tries to earn a long term
	"direct=330ms,forwarded=330ms,overdue=330ms,clients-complain",                                     // only doubles the latency, and so keeps its own term
}

// Known returns the attacks with which a search begins, for f consecutive primaries among n replicas.
func Known(n int) (list []Member) {
	for _, text := range known {
		m, err := Parse(text, n)
		if err != nil {
			panic(err) // the texts are valid for any cluster that tolerates a fault
		}
		for i := 2; i <= tolerated(n); i++ {
			m.Replicas = append(m.Replicas, i)
		}
		list = append(list, m)
	}
	return list
}
