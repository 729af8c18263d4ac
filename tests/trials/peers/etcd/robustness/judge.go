package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
)

// As in etcd's test.
const linearizationTimeout = 5 * time.Minute

// judge has etcd's checks accept the history, and then refuse two forgeries of it. They skip parts without a word if
// their input is incomplete, so their consent alone would prove little.
func judge(logger *zap.Logger, recorded history, hasUniqueRevisions bool) error {
	config := validate.Config{ExpectRevisionUnique: hasUniqueRevisions}
	persisted, err := persistedRequests(recorded)
	if err != nil {
		return err
	}
	check := func(logger *zap.Logger, reports []report.ClientReport) validate.RobustnessResult {
		return validate.ValidateAndReturnVisualize(logger, config, reports, persisted, linearizationTimeout)
	}
	result := check(logger, recorded.reports)
	if err := result.Error(); err != nil {
		return err
	}
	if result.Watch.Status != validate.Success || result.Serializable.Status != validate.Success {
		return errors.New("watches or reads of past revisions were not checked")
	}

	logger.Info("The history has passed. Any difference below is that of a forgery")
	if status := check(zap.NewNop(), withStaleRead(recorded.reports)).Linearization.Status; status != validate.Failure {
		return fmt.Errorf("the verdict on a forged stale read is %q", status)
	}
	if status := check(zap.NewNop(), withLostEvents(recorded)).Watch.Status; status != validate.Failure {
		return fmt.Errorf("the verdict on a forged loss of events is %q", status)
	}
	return nil
}

// withStaleRead adds a read that finds the store empty after the first write was acknowledged.
func withStaleRead(reports []report.ClientReport) []report.ClientReport {
	var first *porcupine.Operation
	for _, client := range reports {
		for _, operation := range client.KeyValue {
			if responseOf(operation).Revision > 1 && (first == nil || operation.Return < first.Return) {
				first = &operation
			}
		}
	}
	empty := model.EtcdResponse{Revision: 1, Range: &model.RangeResponse{KVs: []model.KeyValue{}}}
	read := porcupine.Operation{
		ClientId: -1,
		Input:    model.EtcdRequest{Type: model.Range, Range: &model.RangeRequest{RangeOptions: model.RangeOptions{Start: "last"}}},
		Output:   model.MaybeEtcdResponse{EtcdResponse: empty},
		Call:     first.Return + 1,
		Return:   first.Return + 2,
	}
	return append(slices.Clone(reports), report.ClientReport{KeyValue: []porcupine.Operation{read}})
}

// withLostEvents adds a copy of the witness's longest watch that lacks the events of its second response.
func withLostEvents(recorded history) []report.ClientReport {
	watch := slices.MaxFunc(recorded.witness.Watch, func(a, b model.WatchOperation) int {
		return len(a.Responses) - len(b.Responses)
	})
	watch.Responses = slices.Delete(slices.Clone(watch.Responses), 1, 2)
	return append(slices.Clone(recorded.reports), report.ClientReport{Watch: []model.WatchOperation{watch}})
}
