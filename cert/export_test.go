package cert

// VerifyRead lets the test vectors cover the topics of events.
var VerifyRead = verifyRead
