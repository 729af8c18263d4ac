run 'coracle run'
printed node-1
