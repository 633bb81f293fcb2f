// Package onstate tests chaos and bench with an application on package state. These tests are apart from the others,
// because the twothirds command must not depend on Pebble even through the tests of its packages.
package onstate
