package cert_test

import (
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/cert/certtest"
)

// This example verifies a receipt without contacting the cluster. It takes the proof from package certtest. A real
// program gets it from Client.DoCertified, and gets the members from ReadMembers.
func ExampleVerify() {
	bank, other := certtest.New("bank", 1, 1, 1, 1), certtest.New("other bank", 1, 1, 1, 1)
	receipt := bank.Prove(99, "pay ann 10", "paid")

	proof, err := cert.Verify(bank.Members, receipt)
	if err != nil {
		panic(err)
	}
	fmt.Printf("block %d: %s: %s\n", proof.Block(), proof.Operation(), proof.Result())
	_, err = cert.Verify(other.Members, receipt)
	fmt.Println(errors.Is(err, cert.ErrCluster))
	// Output:
	// block 99: pay ann 10: paid
	// true
}

// This example verifies a read that an untrusted party has made. A real program sends the challenge and the query to an HTTP
// gateway, or to a program that calls Client.ReadCertified.
func ExampleVerifyAnswer() {
	bank := certtest.New("bank", 1, 1, 1, 1)
	const query = "balance ann"
	var challenge [32]byte
	rand.Read(challenge[:])
	proof := bank.ProveAnswer(challenge, query, "40")

	answer, err := cert.VerifyAnswer(bank.Members, proof, challenge, []byte(query))
	if err != nil {
		panic(err) // nothing is proved
	}
	balance, err := answer.Data()
	if err != nil {
		panic(err) // the application has refused the query
	}
	fmt.Printf("%s\n", balance)

	// The next read has a new challenge, so the proof cannot be replayed.
	rand.Read(challenge[:])
	_, err = cert.VerifyAnswer(bank.Members, proof, challenge, []byte(query))
	fmt.Println(errors.Is(err, cert.ErrMismatch))
	// Output:
	// 40
	// true
}
