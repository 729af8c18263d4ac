package main

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
)

// Database asks for a password, an address, and a Job that loads its first rows exactly once.
type Database struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`

	Spec   DatabaseSpec   `json:"spec"`
	Status DatabaseStatus `json:"status,omitzero"`
}

type DatabaseSpec struct {
	// LoaderImage is the image of the Job.
	LoaderImage string `json:"loaderImage"`
}

type DatabaseStatus struct {
	Phase Phase `json:"phase,omitempty"`
}

type Phase string

const (
	Loading Phase = "Loading"
	Ready   Phase = "Ready"
)

type DatabaseList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`

	Items []Database `json:"items"`
}

func (db *Database) DeepCopyObject() runtime.Object {
	clone := *db
	db.ObjectMeta.DeepCopyInto(&clone.ObjectMeta)
	return &clone
}

func (list *DatabaseList) DeepCopyObject() runtime.Object {
	clone := *list
	list.ListMeta.DeepCopyInto(&clone.ListMeta)
	clone.Items = slices.Clone(list.Items)
	for i := range list.Items {
		list.Items[i].ObjectMeta.DeepCopyInto(&clone.Items[i].ObjectMeta)
	}
	return &clone
}

// The kind joins the built-in ones in the scheme that clients use by default.
func init() {
	version := schema.GroupVersion{Group: "example.com", Version: "v1"}
	clientgoscheme.Scheme.AddKnownTypes(version, &Database{}, &DatabaseList{})
	metav1.AddToGroupVersion(clientgoscheme.Scheme, version)
}
