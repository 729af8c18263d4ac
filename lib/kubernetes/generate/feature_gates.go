package main

import (
	"fmt"
	"log"
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
	release "k8s.io/component-base/version"
)

// Earlier versions that a release can emulate.
const emulated = 3

var current = version.MustParse(release.DefaultKubeBinaryVersion)

type feature struct {
	Name           string
	VersionedSpecs []struct {
		Default bool
		Version string
	}
}

// featureGates prints each gate with its default in each version, the oldest first; "-" where it does not exist yet.
func featureGates() {
	// Every component accepts these two, which are not features.
	off := slices.Repeat([]string{"false"}, emulated+1)
	defaults := map[string][]string{"AllAlpha": off, "AllBeta": off}
	for _, gate := range decode[[]feature]("test/compatibility_lifecycle/reference/versioned_feature_list.yaml") {
		if len(gate.VersionedSpecs) == 0 {
			log.Fatalf("the feature gate %s has no default", gate.Name)
		}
		row := slices.Repeat([]string{"-"}, emulated+1)
		for _, spec := range gate.VersionedSpecs {
			for index := range row {
				if current.SubtractMinor(uint(emulated - index)).AtLeast(version.MustParse(spec.Version)) {
					row[index] = strconv.FormatBool(spec.Default)
					defaults[gate.Name] = row
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		fmt.Println(name, strings.Join(defaults[name], " "))
	}
}
