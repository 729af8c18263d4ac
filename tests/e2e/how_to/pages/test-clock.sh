enter 'coracle run -- bash'
before advance 'prints Running "kubectl get pods"'
expect 'get job' Failed
run 'job slow'
run 'cronjob'
# The real clock may pass a full hour meanwhile.
prints '' 'kubectl get jobs | grep -c "hourly.*Complete" | grep -x "2[45]"'
run '--clock-start'
grep -E 'session .* 2[34]h' output
