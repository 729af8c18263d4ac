package main

import "fmt"

// clientWorkloads are compared with kube-apiserver. The counts give it about a second of work in a round.
func clientWorkloads(s scale) []workload {
	var all []workload
	var needs *fixture
	add := func(name, label string, count int, start starter) {
		all = append(all, workload{name: name, label: label, needs: needs, count: count, start: start})
	}
	// Large responses are also read from another host, for which a server may compress them differently.
	addLarge := func(name, label string, count int, do operation) {
		add(name, label, count, repeat(1, do))
		add("remote-"+name, label+", remote", count, repeat(1, do))
		all[len(all)-1].remote = true
	}
	addFirst := func(name, noun string, set collection, mode startMode) {
		add("first-"+name, fmt.Sprintf("first informer after writes, %d %s, %s", set.count, noun, mode), 1, set.firstReader(mode))
		all[len(all)-1].once = true
	}
	informer := func(set collection, noun string, mode startMode) string {
		return fmt.Sprintf("informer, %d %s, %s", set.count, noun, mode)
	}

	many := newPods("many", s.times(4000))
	needs = many.fixture(many.createRunning)
	for _, mode := range []startMode{streamed, paged} {
		addLarge("pods-"+string(mode), informer(many.collection, "pods", mode), 2, many.startInformer(mode))
		addLarge("metadata-"+string(mode), informer(many.collection, "pods' metadata", mode), 3, many.metadata().startInformer(mode))
	}
	addLarge("pods-listed", informer(many.collection, "pods", listed), 2, many.startInformer(listed))
	addLarge("table", fmt.Sprintf("`kubectl get`, %d pods", many.count), 1, many.table)
	add("selector", fmt.Sprintf("list %d of %d pods by label", podsPerApp, many.count), 100, repeat(1, many.listApp))
	add("get", "get a pod, 16 clients", 600, repeat(workers, many.get))

	busy := newPods("busy", s.times(600))
	needs = busy.fixture(busy.createRunning)
	addFirst("pods-streamed", "pods", busy.collection, streamed)
	addFirst("pods-listed", "pods", busy.collection, listed)
	add("status-whole", "patch a pod's status, 50 watchers", 100, busy.patchUnderWatchers(50, busy.watchWhole))
	add("status-metadata", "patch a pod's status, 50 watchers of metadata", 100, busy.patchUnderWatchers(50, busy.watchMetadata))

	helm := newReleases(s.times(30))
	needs = helm.fixture(helm.create)
	addLarge("helm-list", fmt.Sprintf("`helm list`, %d Secrets", helm.count), 1, helm.list)
	addLarge("helm-upgrade", "`helm upgrade`", 8, helm.upgrade)
	add("helm-metadata", informer(helm.collection, "Secrets' metadata", streamed), 20, repeat(1, helm.metadata().startInformer(streamed)))
	addFirst("secrets", "Secrets", helm.collection, listed)

	stored := newRoutes("v1", s.times(400))
	second := newRoutes("v2", stored.count)
	needs = &fixture{stored.load}
	add("custom-stored", informer(stored.collection, "custom objects", streamed), 2, repeat(1, stored.startInformer(streamed)))
	addLarge("custom-second", informer(second.collection, "custom objects in v2", streamed), 2, second.startInformer(streamed))
	add("custom-table", fmt.Sprintf("`kubectl get`, %d custom objects in v2", second.count), 3, repeat(1, second.table))
	addFirst("custom", "custom objects in v2", second.collection, streamed)
	add("custom-apply", "apply a custom object in v2, 16 clients", 100, repeat(workers, second.apply))
	add("custom-status", "patch the status of a custom object in v2, 16 clients", 100, repeat(workers, second.patchStatus))

	added := newPods("added", 0)
	needs = added.fixture(added.createPending)
	add("create-one", "create a pod, 1 client", 150, repeat(1, added.generate))
	add("create-many", "create a pod, 16 clients", 300, repeat(workers, added.generate))
	add("apply", "apply a Deployment, 16 clients", 160, repeat(workers, added.applyDeployment))
	// One patch each: upstream retries its conflicts, and with more a slow machine reaches its request timeout.
	add("writers", "patch one ConfigMap, 64 clients", 64, writersOfOneObject(added.namespace, 64))
	return all
}
