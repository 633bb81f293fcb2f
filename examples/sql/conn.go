package main

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"strconv"

	"github.com/ncruces/go-sqlite3"
)

const rowsMax = 1000 // a result with more rows is refused

// A refusal is the caller's fault, and is the same on all replicas. Its text never comes from a library: SQLite's texts
// change between releases, and those of json/v2 even between processes.
type refusal string

func (r refusal) Error() string  { return string(r) }
func (r refusal) result() []byte { return []byte(`{"error":"` + r + `"}`) }

const (
	errStatement refusal = "there is no such statement"
	errParams    refusal = "the parameters must be a JSON array with an integer or a string for each placeholder"
	errExists    refusal = "the row exists already"
	errMissing   refusal = "the row refers to one that does not exist"
	errValue     refusal = "a value has the wrong type or is out of range"
	errRows      refusal = "the result has too many rows"
)

// parse decodes an operation or a query, such as: transfer ["ann", "bob", 5]
func parse(list map[string]statement, data []byte) (statement, []any, error) {
	name, text, _ := bytes.Cut(data, []byte(" "))
	s, ok := list[string(name)]
	if !ok {
		return s, nil, errStatement
	}
	params, err := parseValues(text)
	if err != nil || len(params) != s.params {
		return s, nil, errParams
	}
	return s, params, nil
}

// parseValues decodes an array of integers, strings and nulls. Package json would round large integers in a []any.
func parseValues(text []byte) ([]any, error) {
	var raw []jsontext.Value
	if err := json.Unmarshal(text, &raw); err != nil {
		return nil, err
	}
	values := make([]any, len(raw))
	for i, r := range raw {
		var err error
		if r.Kind() == '"' || r.Kind() == 'n' {
			err = json.Unmarshal(r, &values[i])
		} else {
			values[i], err = strconv.ParseInt(string(r), 10, 64)
		}
		if err != nil {
			return nil, err
		}
	}
	return values, nil
}

// A conn is a connection to SQLite, which one goroutine at a time may use.
type conn struct {
	*sqlite3.Conn
	prepared map[string]*sqlite3.Stmt // bounded, because all SQL is constant
}

func connect(file, setup string) (conn, error) {
	c, err := sqlite3.OpenFlags(file, sqlite3.OPEN_READWRITE|sqlite3.OPEN_CREATE)
	if err != nil {
		return conn{}, err
	}
	if err := c.Exec("PRAGMA busy_timeout = 5000;" + setup); err != nil {
		return conn{}, errors.Join(err, c.Close())
	}
	return conn{c, map[string]*sqlite3.Stmt{}}, nil
}

func (c conn) Close() (err error) {
	for _, stmt := range c.prepared {
		err = errors.Join(err, stmt.Close())
	}
	return errors.Join(err, c.Conn.Close())
}

// call runs the statement that data names. The result has its rows or a refusal, and err is a local failure.
func (c conn) call(list map[string]statement, data []byte) (result []byte, refused bool, err error) {
	var rows [][]any
	collect := func(row []any) error {
		if len(rows) == rowsMax {
			return errRows
		}
		rows = append(rows, row)
		return nil
	}
	s, params, err := parse(list, data)
	for i := 0; err == nil && i < len(s.steps); i++ {
		err = c.run(s.steps[i], collect, params...)
	}
	if r, ok := errors.AsType[refusal](err); ok {
		return r.result(), true, nil
	}
	if err != nil {
		return nil, false, err
	}
	result, err = json.Marshal(map[string]any{"rows": rows})
	if err != nil { // the rows have an infinite number or invalid UTF-8, as they do on every replica
		return errValue.result(), true, nil //nolint:nilerr // the failure is the result, and its text varies between processes
	}
	return result, false, nil
}

// run executes one step, and passes its rows to each.
func (c conn) run(sql string, each func(row []any) error, params ...any) (err error) {
	stmt := c.prepared[sql]
	if stmt == nil {
		if stmt, _, err = c.Prepare(sql); err != nil {
			return err
		}
		c.prepared[sql] = stmt
	}
	err = stmt.ClearBindings() // a parameter that is not bound is NULL
	for i, param := range params[:min(len(params), stmt.BindCount())] {
		switch p := param.(type) {
		case int64:
			err = errors.Join(err, stmt.BindInt64(i+1, p))
		case string:
			err = errors.Join(err, stmt.BindText(i+1, p))
		case []byte:
			err = errors.Join(err, stmt.BindBlob(i+1, p))
		}
	}
	for err == nil && stmt.Step() {
		row := make([]any, stmt.ColumnCount())
		if err = stmt.Columns(row...); err == nil {
			err = each(row)
		}
	}
	return errors.Join(err, stmt.Err(), refusalFor(stmt.Err()), stmt.Reset())
}

// refusalFor covers all errors that parameters can cause. Otherwise a caller could stop all replicas.
func refusalFor(err error) error {
	switch {
	case errors.Is(err, sqlite3.CONSTRAINT_PRIMARYKEY), errors.Is(err, sqlite3.CONSTRAINT_UNIQUE):
		return errExists
	case errors.Is(err, sqlite3.CONSTRAINT_FOREIGNKEY):
		return errMissing
	case errors.Is(err, sqlite3.CONSTRAINT), errors.Is(err, sqlite3.MISMATCH), errors.Is(err, sqlite3.TOOBIG), errors.Is(err, sqlite3.ERROR):
		return errValue
	}
	return nil
}

// scalar returns the only value that sql selects, or zero if there is no row.
func scalar[T any](c conn, sql string, params ...any) (value T, err error) {
	err = c.run(sql, func(row []any) error {
		value = row[0].(T)
		return nil
	}, params...)
	return value, err
}
