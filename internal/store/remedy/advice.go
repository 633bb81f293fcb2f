package remedy

// RestoreAdvice names the only way out for a cluster in which no quorum can vote again.
const RestoreAdvice = "too many members have lost their votes for a replacement, so restore the cluster from a backup: see 'twothirds backup refound --help'"
