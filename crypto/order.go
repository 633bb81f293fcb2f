package crypto

import "github.com/oasisprotocol/curve25519-voi/curve"

// middle is an encoded point without its first and last byte.
type middle [PublicKeySize - 2]byte

// smallMiddles has the middle of every encoding of a point of small order. The last byte has the sign of x. The only
// other freedom is to add the modulus to a y of 0 or 1, which gives the same middle as the point whose y is -1.
var smallMiddles = func() map[middle]bool {
	middles := make(map[middle]bool)
	for _, point := range curve.EIGHT_TORSION {
		var encoded curve.CompressedEdwardsY
		encoded.SetEdwardsPoint(point)
		middles[middle(encoded[1:])] = true
	}
	return middles
}()

// hasSmallOrder spares almost all keys the square root that decoding takes.
func hasSmallOrder(key PublicKey) bool {
	var point curve.EdwardsPoint
	return smallMiddles[middle(key[1:])] && decode(&point, key[:]) && point.IsSmallOrder()
}
