package bug

// Built reports whether this program contains the seeded bugs. The overlay replaces this file with one that declares a
// variable for each bug.
const Built = false

var switches map[string]*Switch
