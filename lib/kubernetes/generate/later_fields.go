package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

type swagger struct {
	Definitions map[string]struct{ Properties map[string]any }
}

var unstable = regexp.MustCompile(`\.v\d+(alpha|beta)`)

// laterFields prints each field that was added to a stable type after the oldest version, with the first that has it.
func laterFields() {
	const path = "api/openapi-spec/swagger.json"
	var former []swagger
	for minor := current.Minor() - emulated; minor < current.Minor(); minor++ {
		former = append(former, decode[swagger](fmt.Sprintf("../kubernetes@v1.%d.0/%s", minor, path)))
	}
	definitions := decode[swagger](path).Definitions
	for _, name := range slices.Sorted(maps.Keys(definitions)) {
		for _, field := range slices.Sorted(maps.Keys(definitions[name].Properties)) {
			for index, older := range slices.Backward(former) {
				definition, exists := older.Definitions[name]
				if exists && definition.Properties[field] == nil && !unstable.MatchString(name) {
					fmt.Println(strings.TrimPrefix(name, "io.k8s."), field, current.Minor()-emulated+uint(index)+1)
					break
				}
			}
		}
	}
}
