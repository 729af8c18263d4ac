apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: client}
spec:
  signerName: example.com/a
  usages: [client auth]
  request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHTE1EOENBUUF3RERFS01BZ0dBMVVFQXd3QllUQXFNQVVHQXl0bGNBTWhBSU8wbXNEaUw5QTE4UmVidDE5bgpodU9Dc2gxWldqMHZ1UisvOHBCa2NzTWVvQUF3QlFZREsyVndBMEVBVmhTWml3UXBmS0tIRnR1WHZUWkFVUEs4ClQyaE0zT0NXQi85TllpenFJYktKODQ0STNaeUxrVldIelhtU3QrZ3pOdG9Yb1JVMXNLWWZqclA5bE5hS0NnPT0KLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0tCg==
status: {conditions: [{type: Failed, status: "True"}]}
---
apiVersion: certificates.k8s.io/v1
kind: ClusterTrustBundle
metadata: {name: roots}
spec:
  trustBundle: "-----BEGIN CERTIFICATE-----\nMIIBhjCCASugAwIBAgIUDACO75FRNyXhZ7tsrabAaG0KFbEwCgYIKoZIzj0EAwIw\nFzEVMBMGA1UEAwwMZXhhbXBsZS1yb290MCAXDTI2MTIxODAzNDU0NVoYDzIxMjYx\nMTI0MDM0NTQ1WjAXMRUwEwYDVQQDDAxleGFtcGxlLXJvb3QwWTATBgcqhkjOPQIB\nBggqhkjOPQMBBwNCAASJfWI79yTojHT8UZIIJO+grBxdLoDCrNgbIdUK7SC9b9hF\nclfHTIVkJrcUITmyhN1mgQ3tj6CqJT3ZNGjYPZB0o1MwUTAdBgNVHQ4EFgQUeHMF\n/vrbqq8okurShlbnObueRUQwHwYDVR0jBBgwFoAUeHMF/vrbqq8okurShlbnObue\nRUQwDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNJADBGAiEAq+tDRNV119I/\n7XJd8eCE8yEItNqeVZ9hjMy41YG45ZkCIQDBRWRlhjUN7z4jgy4pySkLAHBNbHlD\njXLWl6pddXp4cg==\n-----END CERTIFICATE-----\n"
---
apiVersion: certificates.k8s.io/v1
kind: PodCertificateRequest
metadata: {name: web}
spec:
  {signerName: example.com/a, podName: web, podUID: a, serviceAccountName: robot, serviceAccountUID: a, nodeName: worker, nodeUID: a,
   unverifiedUserAnnotations: {example.com/a: b},
   stubPKCS10Request: MIG6MGICAQAwADBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABLUTd4gd7eo2nJWy7XDAJueALsy2vDzQ42+nVxnTiI//XPawLi+9Gx+3uQPmLa/V8RNir6CzrAq5NokkTjqQHw+gADAKBggqhkjOPQQDAgNIADBFAiEAxH/Y5HQFw3SM/FI7CO9u9yvoaSb72O825JK2BFTuc+ACIHQTSBzTCaWTVJKqSKqd7/lHt2SBucZ7mgixnTJNp81T}
status: {conditions: [{type: Denied, status: "True", reason: A, message: a, lastTransitionTime: "2002-01-01T00:00:00Z"}]}
---
# These two come last, because they act on the objects after them.
apiVersion: v1
kind: LimitRange
metadata: {name: bounds}
spec:
  limits:
  - {type: Container, min: {cpu: 100m}, max: {cpu: "2"}, default: {cpu: "1"}, defaultRequest: {cpu: 500m}, maxLimitRequestRatio: {cpu: "4"}}
  - {type: PersistentVolumeClaim, max: {storage: 1Gi}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: share}
spec: {hard: {pods: "10", cpu: "4"}, scopes: [NotTerminating], scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [high]}]}}
status: {hard: {pods: "10"}, used: {pods: "1"}}
