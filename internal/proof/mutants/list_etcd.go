package main

const (
	etcdIdentity = "etcdstore/identity.go"
	etcdRegister = "etcdstore/register.go"
)

// etcd is tests of etcdstore, which start servers.
func etcd(pattern string) []suite { return []suite{{"./etcdstore", pattern}} }

// etcdMutants have etcd forget without a sign, or be suspected for nothing.
var etcdMutants = []mutant{
	{"etcd forgets nothing while it is the same cluster",
		in(etcdIdentity, "now.RaftTerm == stamped.RaftTerm ||", "true ||"), etcd("F12Cluster")},
	{"etcd is suspected after each term of an earlier version",
		in(etcdIdentity, " || stamped.RaftTerm == 0", ""), etcd("WithoutARaftTerm")},
	{"etcd grants a vacancy that was seen in an earlier raft term",
		in(etcdRegister, "case before.Claim == change.Claim:", "case before.Claim != change.Claim:\n\t\treturn now, swapped, nil\n\tcase true:"), etcd("F12Cluster")},
	{"etcd confirms a renewal that was decided in an earlier raft term",
		in(etcdRegister, "return now, false, nil", "return now, swapped, nil"), etcd("F12Cluster")},
	{"a renewal fails when etcd has changed its leader",
		in(etcdRegister, "case before.Claim == change.Claim:", "case false:"), etcd("F12Cluster")},
	{"any change vouches for the raft term of etcd",
		in(etcdRegister, "value{change, before.identity}", "value{change, identity{before.Cluster, expected.RaftTerm}}"), etcd("F12Cluster")},
	{"an etcd without a record has lost none",
		in(etcdRegister, "e.Age = -1\n", "e.Age = -1\n\tif len(text) == 0 {\n\t\te.Memory = register.Forever\n\t}\n"), etcd("Conformance/SurvivesLoss")},
	{"storetest passes a database that forgets",
		in("storetest/loss.go", "\tlose(key)\n", ""), []suite{{"./storetest", "Forgetful"}}},
}
