package main

import (
	"context"
	"crypto/rand"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	databaseLabel = "example.com/database"
	// Time until the next look at a Job that was just created.
	pollInterval = 150 * time.Millisecond
)

// Reconciler reads from the manager's cache, and writes to the API server.
type Reconciler struct {
	client.Client
	Events events.EventRecorder
}

func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	db := &Database{}
	if err := r.Get(ctx, request.NamespacedName, db); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if err := r.ensureAccess(ctx, db); err != nil {
		return ctrl.Result{}, err
	}

	var jobs batchv1.JobList
	if err := r.List(ctx, &jobs, client.InNamespace(db.Namespace), labels(db)); err != nil {
		return ctrl.Result{}, err
	}
	if len(jobs.Items) == 0 {
		if err := r.createFor(ctx, db, loaderJob(db)); err != nil {
			return ctrl.Result{}, err
		}
		return ctrl.Result{RequeueAfter: pollInterval}, nil
	}
	return ctrl.Result{}, r.report(ctx, db, &jobs.Items[0])
}

// ensureAccess gives a new database its password and its address.
func (r *Reconciler) ensureAccess(ctx context.Context, db *Database) error {
	err := r.Get(ctx, client.ObjectKeyFromObject(db), &corev1.Secret{})
	if !apierrors.IsNotFound(err) {
		return err
	}
	if err := r.createFor(ctx, db, passwordSecret(db)); err != nil {
		return err
	}
	return r.createFor(ctx, db, service(db))
}

// report shows the state of the Job in the status and as an Event.
func (r *Reconciler) report(ctx context.Context, db *Database, job *batchv1.Job) error {
	phase := Loading
	if job.Status.Succeeded > 0 {
		phase = Ready
	}
	if db.Status.Phase == phase {
		return nil
	}
	db.Status.Phase = phase
	if err := r.Status().Update(ctx, db); err != nil {
		return err
	}
	r.Events.Eventf(db, job, corev1.EventTypeNormal, string(phase), "Load", "The database is %s", phase)
	return nil
}

// createFor creates an object that the database owns, unless its name is taken.
func (r *Reconciler) createFor(ctx context.Context, db *Database, object client.Object) error {
	object.SetNamespace(db.Namespace)
	object.SetLabels(labels(db))
	if err := ctrl.SetControllerReference(db, object, r.Scheme()); err != nil {
		return err
	}
	return client.IgnoreAlreadyExists(r.Create(ctx, object))
}

func labels(db *Database) client.MatchingLabels {
	return client.MatchingLabels{databaseLabel: db.Name}
}

func passwordSecret(db *Database) *corev1.Secret {
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: db.Name},
		StringData: map[string]string{"password": rand.Text()},
	}
}

func service(db *Database) *corev1.Service {
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: db.Name},
		Spec:       corev1.ServiceSpec{Selector: labels(db), Ports: []corev1.ServicePort{{Port: 5432}}},
	}
}

func loaderJob(db *Database) *batchv1.Job {
	pod := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever,
		Containers:    []corev1.Container{{Name: "load", Image: db.Spec.LoaderImage}},
	}
	return &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{GenerateName: db.Name + "-load-"},
		Spec:       batchv1.JobSpec{Template: corev1.PodTemplateSpec{Spec: pod}},
	}
}
