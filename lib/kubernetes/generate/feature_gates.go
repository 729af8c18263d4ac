package main

import (
	"fmt"
	"log"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/version"
	release "k8s.io/component-base/version"
)

type feature struct {
	Name           string
	VersionedSpecs []struct {
		Default bool
		Version string
	}
}

// featureGates prints each gate with its default in this release.
func featureGates() {
	current := version.MustParse(release.DefaultKubeBinaryVersion)
	// Every component accepts these two, which are not features.
	defaults := map[string]bool{"AllAlpha": false, "AllBeta": false}
	for _, gate := range decode[[]feature]("test/compatibility_lifecycle/reference/versioned_feature_list.yaml") {
		if len(gate.VersionedSpecs) == 0 {
			log.Fatalf("the feature gate %s has no default", gate.Name)
		}
		for _, spec := range gate.VersionedSpecs {
			if current.AtLeast(version.MustParse(spec.Version)) {
				defaults[gate.Name] = spec.Default
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		fmt.Printf("%s=%t\n", name, defaults[name])
	}
}
