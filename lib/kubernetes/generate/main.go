// Generator of the tables other than the schema. It prints the table that its argument names.
//
// ../update builds it against the release's modules, and runs it in the source of k8s.io/kubernetes.
// It reads upstream's generated files, because importing their packages would compile most of kube-apiserver.
package main

import (
	"log"
	"os"

	"sigs.k8s.io/yaml"
)

func main() {
	log.SetFlags(0)
	tables := map[string]func(){
		"default_roles": defaultRoles,
		"enums":         enums,
		"feature_gates": featureGates,
		"go_types":      goTypes,
		"later_fields":  laterFields,
	}
	if len(os.Args) != 2 || tables[os.Args[1]] == nil {
		log.Fatal("usage: generate default_roles|enums|feature_gates|go_types|later_fields")
	}
	tables[os.Args[1]]()
}

func read(path string) []byte {
	content, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	return content
}

// decode reads a YAML or JSON file.
func decode[T any](path string) (value T) {
	if err := yaml.Unmarshal(read(path), &value); err != nil {
		log.Fatalf("%s: %v", path, err)
	}
	return value
}
