package main

import (
	"fmt"
	"reflect"
	"strings"

	v1 "k8s.io/api/core/v1"
)

var seen = map[reflect.Type]bool{}

func describe(t reflect.Type) {
	if seen[t] || t.String() == "time.Location" || t.String() == "inf.Dec" {
		return
	}
	seen[t] = true
	underlying := t.Kind().String()
	switch t.Kind() {
	case reflect.Struct:
		line := t.String()
		for i := range t.NumField() {
			field := t.Field(i)
			key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			line += fmt.Sprintf(" %s:%s:%s", field.Name, key, field.Type)
			describe(field.Type)
		}
		fmt.Println(line)
		return
	case reflect.Pointer, reflect.Slice:
		describe(t.Elem())
		underlying = "[]" + t.Elem().String()
	case reflect.Map:
		describe(t.Elem())
		underlying = "map[string]" + t.Elem().String()
	}
	if t.PkgPath() != "" {
		fmt.Println(t, underlying)
	}
}

// goTypes prints the Go types under PodTemplateSpec.
func goTypes() {
	fmt.Println("# A type, then its underlying type or its fields (name:JSON key:type).")
	describe(reflect.TypeFor[v1.PodTemplateSpec]())
}
