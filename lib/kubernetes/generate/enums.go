package main

import (
	"fmt"
	"log"
	"regexp"
	"slices"
	"strings"
)

var (
	// Alpha and beta versions are not served.
	stableDefinition = regexp.MustCompile(`^io\.k8s\.(.*\.(\w+\.\w+\.v\d+\.\w+)|(api\.\w+\.v\d+\.\w+))$`)
	functionLine     = regexp.MustCompile(`^func schema_(?:k8sio_|pkg_)?(\w+)\(`)
	propertyLine     = regexp.MustCompile(`^\t{5}"(.+)": \{$`)
	enumLine         = regexp.MustCompile(`^\t+Enum: +\[\](?:interface\{\}|any)\{(.*)\},$`)
)

// enums prints the allowed values of fields. The published OpenAPI document leaves them out, so they come from
// the code that kube-apiserver serves it from, which has one function for each definition.
func enums() {
	byFunction := map[string]string{}
	for name := range decode[struct{ Definitions map[string]any }]("api/openapi-spec/swagger.json").Definitions {
		if match := stableDefinition.FindStringSubmatch(name); match != nil {
			byFunction[strings.ReplaceAll(match[2]+match[3], ".", "_")] = match[1]
		}
	}
	var definition, property string
	var rows []string
	for line := range strings.SplitSeq(string(read("pkg/generated/openapi/zz_generated.openapi.go")), "\n") {
		if match := functionLine.FindStringSubmatch(line); match != nil {
			definition = byFunction[match[1]]
			delete(byFunction, match[1])
		} else if match := propertyLine.FindStringSubmatch(line); match != nil {
			property = match[1]
		} else if strings.HasPrefix(strings.TrimSpace(line), "AdditionalProperties:") {
			// The table has no syntax for the values of a map.
			property = ""
		} else if match := enumLine.FindStringSubmatch(line); match != nil && definition != "" && property != "" {
			rows = append(rows, fmt.Sprintf("%s %s [%s]", definition, property, strings.ReplaceAll(match[1], `", "`, `","`)))
		}
	}
	if len(rows) == 0 || len(byFunction) > 0 {
		log.Fatalf("zz_generated.openapi.go has changed its form: %d enums, and no function for %v", len(rows), byFunction)
	}
	slices.Sort(rows)
	fmt.Println(strings.Join(rows, "\n"))
}
