// This is a separate module so that users do not inherit the dependencies of the release tooling.
module example.com/leaderelection/scripts/proxy

go 1.26.0

require golang.org/x/mod v0.44.0
