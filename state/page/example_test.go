package page_test

import (
	"encoding/json"
	"fmt"
	"log"

	"github.com/twothirds-bft/twothirds/state/page"
)

// A client decodes the answer to a query, and encodes the cursor for the next one.
func Example() {
	answer := []byte(`{"records":["vase","lamp"],"next":"bgEC"}`)
	var titles page.Page[string]
	if err := json.Unmarshal(answer, &titles); err != nil {
		log.Fatal(err)
	}
	query, err := json.Marshal(page.Cursor{After: titles.Next, Limit: 2})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(titles.Records, string(query))
	// Output: [vase lamp] {"after":"bgEC","limit":2}
}
