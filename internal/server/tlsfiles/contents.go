package tlsfiles

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"
)

// noticeMax bounds how long before its expiry a certificate counts as expiring.
const noticeMax = 30 * 24 * time.Hour

// contents is either a server's certificate with its key, or a pool of authorities.
type contents struct {
	pair     *tls.Certificate
	pool     *x509.CertPool
	all      []*x509.Certificate
	decisive *x509.Certificate // the one whose expiry makes the whole unusable
}

func validNow(c *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}

// invalid returns a certificate whose dates make the whole unusable now, or nil.
func (c *contents) invalid() *x509.Certificate {
	if c.pool != nil && slices.ContainsFunc(c.all, validNow) {
		return nil
	}
	for _, certificate := range c.all {
		if !validNow(certificate) {
			return certificate
		}
	}
	return nil
}

func (c *contents) valid() bool { return c.invalid() == nil }

// expiring reports whether the last tenth of the lifetime has begun, or the certificate is not valid. A fixed notice
// would always apply to certificates that last a day.
func (c *contents) expiring() bool {
	lifetime := c.decisive.NotAfter.Sub(c.decisive.NotBefore)
	return !c.valid() || time.Until(c.decisive.NotAfter) < min(lifetime/10, noticeMax)
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// parsePair parses a chain and its key. A chain needs all of its certificates.
func parsePair(texts [][]byte) (*contents, error) {
	pair, err := tls.X509KeyPair(texts[0], texts[1])
	if err != nil {
		return nil, fmt.Errorf("%w; the files must hold a certificate and its key in PEM format", err)
	}
	chain, err := parseCertificates(texts[0])
	if err != nil {
		return nil, err
	}
	return &contents{pair: &pair, all: chain, decisive: slices.MinFunc(chain, byExpiry)}, nil
}

// parseAuthorities parses a bundle of authorities. It may keep expired ones, because a client needs only one.
func parseAuthorities(texts [][]byte) (*contents, error) {
	list, err := parseCertificates(texts[0])
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(texts[0])
	return &contents{pool: pool, all: list, decisive: slices.MaxFunc(list, byExpiry)}, nil
}

// parseCertificates returns at least one certificate. Like package x509, it skips blocks that hold something else.
func parseCertificates(text []byte) (list []*x509.Certificate, _ error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			list = append(list, certificate)
		}
	}
	if len(list) == 0 {
		return nil, errors.New("the file has no certificate in PEM format")
	}
	return list, nil
}
