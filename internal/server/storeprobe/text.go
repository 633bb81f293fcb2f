package storeprobe

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
)

// Source returns the file and line at which a function begins, and its name. The name is empty for a nil function, and
// the file is also empty for a method value.
func Source(function any) (file string, line int, name string) {
	v := reflect.ValueOf(function)
	if v.Kind() != reflect.Func || v.IsNil() {
		return "", 0, ""
	}
	f := runtime.FuncForPC(v.Pointer())
	name, method := strings.CutSuffix(path.Base(f.Name()), "-fm")
	if !method {
		file, line = f.FileLine(f.Entry())
	}
	return file, line, name
}

// Locate returns the Source of a function as text.
func Locate(function any) string {
	file, line, name := Source(function)
	if file == "" {
		return name
	}
	return Position(file, line) + "   " + name
}

// Position returns file:line, relative to the working directory if that is shorter.
func Position(file string, line int) string {
	dir, _ := os.Getwd() // Rel fails without it
	if short, err := filepath.Rel(dir, file); err == nil && len(short) < len(file) {
		file = short
	}
	return fmt.Sprintf("%s:%d", file, line)
}

// Paragraph returns a text in indented lines of at most 100 columns.
func Paragraph(indent, text string) string {
	var b strings.Builder
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(indent)+len(line)+1+len(word) > 100 {
			b.WriteString(indent + line + "\n")
			line = ""
		}
		line = strings.TrimPrefix(line+" "+word, " ")
	}
	if line != "" {
		b.WriteString(indent + line + "\n")
	}
	return b.String()
}

// Contrast returns a label and the values of two replicas, one below the other.
func Contrast(label string, sides, values [2]string) string {
	width := max(len(sides[0]), len(sides[1])) + 1
	first := fmt.Sprintf("%s   %-*s %s\n", label, width, sides[0]+":", values[0])
	return first + fmt.Sprintf("%*s   %-*s %s\n", len([]rune(label)), "", width, sides[1]+":", values[1])
}
