package main

import (
	"cmp"
	"fmt"
	"log"
	"maps"
	"path"
	"slices"
	"strings"

	rbac "k8s.io/api/rbac/v1"
)

// Upstream's tests hold these files equal to what kube-apiserver creates with the default feature gates.
const policies = "plugin/pkg/auth/authorizer/rbac/bootstrappolicy/testdata/"

const roleSyntax = `#
# role [NAMESPACE/]NAME                a Role or ClusterRole, followed by:
#   VERBS GROUPS RESOURCES [NAMES]     a rule; lists have commas, and 'core' is the group ""
#   VERBS PATHS                        a rule for non-resource URLs
#   +aggregates NAME                   its rules are those of the roles that are part of NAME
#   +part-of NAME
#   +bind NAME SUBJECT...              a binding to it; the name '=' is the role's
# A subject is user=NAME, group=NAME, or account=NAME for a ServiceAccount in kube-system.`

// defaultRoles prints each default role with its bindings.
func defaultRoles() {
	fmt.Println(roleSyntax)
	for _, scope := range []string{"cluster", "controller", "namespace"} {
		bindings := map[string][]rbac.RoleBinding{}
		for _, binding := range decode[rbac.RoleBindingList](policies + scope + "-role-bindings.yaml").Items {
			role := path.Join(binding.Namespace, binding.RoleRef.Name)
			bindings[role] = append(bindings[role], binding)
		}
		for _, role := range decode[rbac.ClusterRoleList](policies + scope + "-roles.yaml").Items {
			name := path.Join(role.Namespace, role.Name)
			printRole(name, role, bindings[name])
			delete(bindings, name)
		}
		if len(bindings) > 0 {
			log.Fatalf("bindings without a role in %s-roles.yaml: %v", scope, slices.Sorted(maps.Keys(bindings)))
		}
	}
}

func printRole(name string, role rbac.ClusterRole, bindings []rbac.RoleBinding) {
	fmt.Println("\nrole", name)
	printAggregation("+part-of", role.Labels)
	if role.AggregationRule != nil {
		for _, selector := range role.AggregationRule.ClusterRoleSelectors {
			printAggregation("+aggregates", selector.MatchLabels)
		}
	}
	for _, binding := range bindings {
		words := []string{binding.Name}
		if binding.Name == role.Name {
			words[0] = "="
		}
		for _, subject := range binding.Subjects {
			words = append(words, subjectKind(subject)+"="+subject.Name)
		}
		fmt.Println("  +bind", strings.Join(words, " "))
	}
	for _, rule := range role.Rules {
		fmt.Println(" ", ruleLine(rule))
	}
}

func printAggregation(keyword string, labels map[string]string) {
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		if name, found := strings.CutPrefix(label, rbac.GroupName+"/aggregate-to-"); found {
			fmt.Println(" ", keyword, name)
		}
	}
}

func subjectKind(subject rbac.Subject) string {
	if subject.Kind != rbac.ServiceAccountKind {
		return strings.ToLower(subject.Kind)
	}
	if subject.Namespace != "kube-system" {
		log.Fatalf("the table has no syntax for the ServiceAccount %s/%s", subject.Namespace, subject.Name)
	}
	return "account"
}

func ruleLine(rule rbac.PolicyRule) string {
	var groups, words []string
	for _, group := range rule.APIGroups {
		groups = append(groups, cmp.Or(group, "core"))
	}
	for _, list := range [][]string{rule.Verbs, groups, rule.Resources, rule.ResourceNames, rule.NonResourceURLs} {
		if len(list) > 0 {
			words = append(words, strings.Join(list, ","))
		}
	}
	return strings.Join(words, " ")
}
