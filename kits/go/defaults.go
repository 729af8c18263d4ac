package coraclekube

import (
	"os"
	"slices"
	"sync"
)

// The environment of the process while clusters run. Code that loads the default configuration must not find the
// developer's own cluster, nor that of the pod in which the tests run.
var defaults struct {
	sync.Mutex
	running []*Cluster
	before  map[string]string
}

var variables = []string{"KUBECONFIG", "KUBERNETES_SERVICE_HOST"}

func (c *Cluster) enterDefaults() error {
	defaults.Lock()
	defer defaults.Unlock()
	if len(defaults.running) == 0 {
		defaults.before = map[string]string{}
		for _, name := range variables {
			if value, isSet := os.LookupEnv(name); isSet {
				defaults.before[name] = value
			}
		}
	}
	defaults.running = append(defaults.running, c)
	return applyDefaults()
}

func (c *Cluster) leaveDefaults() error {
	defaults.Lock()
	defer defaults.Unlock()
	index := slices.Index(defaults.running, c)
	if index < 0 {
		return nil
	}
	defaults.running = slices.Delete(defaults.running, index, index+1)
	return applyDefaults()
}

func applyDefaults() (err error) {
	// Of several clusters, nobody can tell which is the caller's.
	wanted := map[string]string{"KUBECONFIG": os.DevNull}
	switch len(defaults.running) {
	case 0:
		wanted = defaults.before
	case 1:
		wanted["KUBECONFIG"] = defaults.running[0].Kubeconfig
	}
	for _, name := range variables {
		if value, isSet := wanted[name]; isSet {
			err = os.Setenv(name, value)
		} else {
			err = os.Unsetenv(name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
