package main

import (
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// persistedRequests lists the requests that took effect, in their order. etcd's test reads them from its log files.
//
// Here they follow from the history. An acknowledged write names its revision, and each other revision must be the
// effect of a write without a result, which the witness's events identify. A wrong list cannot make a bad history
// pass: it only selects among the requests without a result, each of which may or may not have taken effect.
func persistedRequests(recorded history) ([]model.EtcdRequest, error) {
	var all, grants, openCompactions, openWrites []porcupine.Operation
	acknowledged := map[int64][]porcupine.Operation{}
	for _, client := range recorded.reports {
		all = append(all, client.KeyValue...)
	}
	for _, operation := range all {
		request, response := requestOf(operation), responseOf(operation)
		isWrite := request.Type == model.LeaseRevoke || request.Type == model.Txn && !request.IsRead()
		switch {
		case request.Type == model.LeaseGrant && response.Error == "":
			grants = append(grants, operation)
		case request.Type == model.Compact && response.Error != "":
			openCompactions = append(openCompactions, operation)
		case isWrite && response.Error != "":
			openWrites = append(openWrites, operation)
		case isWrite:
			acknowledged[response.Revision] = append(acknowledged[response.Revision], operation)
		}
	}

	// Grants and compactions make no revision, so the first can all come early and the second late.
	ordered := grants
	state := model.DeterministicModel(model.ModelKeys(all)).Init().(model.EtcdState)
	for _, grant := range grants {
		state, _ = state.Step(requestOf(grant))
	}
	for _, change := range changes(recorded) {
		candidates := slices.Concat(acknowledged[change.revision], openWrites)
		// A revocation's response does not tell whether it has deleted anything, so it is the last guess.
		slices.SortStableFunc(candidates, func(a, b porcupine.Operation) int { return rank(a) - rank(b) })
		index := slices.IndexFunc(candidates, func(operation porcupine.Operation) bool {
			return change.isEffectOf(operation, state)
		})
		if index < 0 {
			return nil, fmt.Errorf("no request explains the step from revision %d to %+v; its values are those of %q",
				state.Revision, change, change.writers(all, state))
		}
		ordered = append(ordered, candidates[index])
		state, _ = state.Step(requestOf(candidates[index]))
		// A request takes effect once at most, also if its client never learns of it.
		openWrites = slices.DeleteFunc(openWrites, func(operation porcupine.Operation) bool {
			return operation.ClientId == candidates[index].ClientId && operation.Call == candidates[index].Call
		})
	}

	var requests []model.EtcdRequest
	for _, operation := range slices.Concat(ordered, openCompactions) {
		requests = append(requests, requestOf(operation))
	}
	return requests, nil
}

func rank(operation porcupine.Operation) int {
	if requestOf(operation).Type == model.LeaseRevoke {
		return 1
	}
	return 0
}

// change is one revision, as the witness saw it.
type change struct {
	revision int64
	// Nanoseconds on the clock of the operations.
	seenAt int64
	events []model.Event
}

func changes(recorded history) []change {
	var found []change
	for _, watch := range recorded.witness.Watch {
		for _, response := range watch.Responses {
			for _, event := range response.Events {
				if len(found) == 0 || found[len(found)-1].revision != event.Revision {
					found = append(found, change{revision: event.Revision, seenAt: response.Time.Nanoseconds()})
				}
				last := &found[len(found)-1]
				last.events = append(last.events, event.Event)
			}
		}
	}
	return found
}

func (c change) isEffectOf(operation porcupine.Operation, before model.EtcdState) bool {
	after, expected := before.Step(requestOf(operation))
	if after.Revision != c.revision || before.Revision == c.revision || operation.Call > c.seenAt {
		return false
	}
	if response := responseOf(operation); response.Error == "" && !model.Match(response, expected) {
		return false
	}
	for _, event := range c.events {
		value, exists := after.GetValue(event.Key)
		isPut := event.Type == model.PutOperation
		if exists != isPut || isPut && value.Value != event.Value {
			return false
		}
	}
	return changedKeys(before, after) == len(c.events)
}

func changedKeys(before, after model.EtcdState) int {
	count := 0
	for index, value := range after.KeyValues {
		// A step copies the pointers to the values that it leaves.
		if value != before.KeyValues[index] {
			count++
		}
	}
	return count
}

// writers describes the requests that put one of the change's values, each with its response and the model's.
func (c change) writers(all []porcupine.Operation, before model.EtcdState) []string {
	describe := model.NonDeterministicModel(before.Keys).DescribeOperation
	isInChange := func(part model.EtcdOperation) bool {
		return slices.Contains(c.events, model.Event{Type: part.Type, Key: part.Put.Key, Value: part.Put.Value})
	}
	var found []string
	for _, operation := range all {
		request := requestOf(operation)
		if request.Type == model.Txn && slices.ContainsFunc(request.Txn.AllOperations(), isInChange) {
			_, expected := before.Step(request)
			found = append(found, describe(request, operation.Output)+", expected "+describe(request, expected))
		}
	}
	return found
}

func requestOf(operation porcupine.Operation) model.EtcdRequest {
	return operation.Input.(model.EtcdRequest)
}

func responseOf(operation porcupine.Operation) model.MaybeEtcdResponse {
	return operation.Output.(model.MaybeEtcdResponse)
}
