package cluster

import (
	"fmt"
	"testing"
)

func someImportJob(id string, node NodeID, machines ...string) *BeginImportJob {
	o := &BeginImportJob{Job: ImportJob{ID: id, Project: home, User: root, Node: node, Source: "esxi"}, Roles: []RoleID{"r-admin"}, SecretHash: Hash{1}}
	for _, name := range machines {
		o.Job.Machines = append(o.Job.Machines, ImportJobMachine{ID: name, Name: name})
	}
	return o
}

// However a job ends, its credential is gone, and its machines can be imported again.
func TestImportJob_HoldsItsCredentialAndMachinesUntilItEnds(t *testing.T) {
	done := []ImportJobMachine{{ID: "a", Status: ImportSucceeded}, {ID: "b", Status: ImportSucceeded}}
	for _, tc := range []struct {
		want string
		ops  []Op
	}{
		{ImportSucceeded, []Op{&ReportImportJob{ID: "j", Machines: done, Ended: true}}},
		{ImportFailed, []Op{&ReportImportJob{ID: "j", Machines: done[:1], Ended: true}}},
		{ImportFailed, []Op{&RemoveNode{ID: "n2"}}},
		{ImportCancelled, []Op{&CancelImportJob{ID: "j"}, &ReportImportJob{ID: "j", Ended: true}}},
		{ImportCancelled, []Op{&CancelImportJob{ID: "j"}, &CancelImportJob{ID: "j"}}},
	} {
		w := newTestCluster(t)
		w.enrol("n2", "192.0.2.2")
		w.do(someImportJob("j", "n2", "a", "b"))
		for _, op := range tc.ops {
			if _, ok := w.s.View().Credential("j"); !ok {
				t.Fatalf("the job has no credential before %T", op)
			}
			w.refuse(someImportJob("k", first, "b"), Conflict, "running import")
			w.do(op)
		}
		j, _ := w.s.View().ImportJob("j")
		if _, kept := w.s.View().Credential("j"); kept || j.Status != tc.want || j.Machines[1].Status != tc.want {
			t.Errorf("want %s, got %+v (credential kept: %t)", tc.want, j, kept)
		}
		w.refuse(&ReportImportJob{ID: "j"}, Stale, "has ended")
		w.do(someImportJob("k", first, "b"))
	}
}

func TestImportJob_OnlyEndedOnesAreForgotten(t *testing.T) {
	w := newTestCluster(t)
	w.do(someImportJob("a-long-one", first, "a"))
	for i := range keptImportJobs + 2 {
		w.do(someImportJob(fmt.Sprint("j", i), first, "b"))
		w.do(&ReportImportJob{ID: fmt.Sprint("j", i), Ended: true})
	}
	if _, ok := w.s.View().ImportJob("a-long-one"); !ok || len(w.s.View().ImportJobs()) != keptImportJobs+1 {
		t.Errorf("there are %d jobs (with the running one: %t)", len(w.s.View().ImportJobs()), ok)
	}
}

// An administrator imports into a project in which they have no role. The job's credential works for as
// long as they are one, and no other credential can be made there.
func TestImportJob_OfAnAdministratorWithoutARole(t *testing.T) {
	w := newTestCluster(t)
	w.addBlue()
	w.do(&PutUser{User: User{ID: "ann", Name: "ann"}})
	admin := Assignment{User: "ann", Project: home, Role: "r-admin"}
	job := someImportJob("j", first, "a")
	job.Job.User, job.Job.Project = "ann", "blue"
	w.refuse(job, Forbidden, "has no role")
	w.do(&PutAssignment{Assignment: admin})
	w.do(job)
	w.refuse(&PutCredential{Credential: Credential{ID: "c", Name: "c", User: "ann", Project: "blue", Roles: job.Roles, SecretHash: Hash{1}}}, Forbidden, "has no role")
	login := &Login{User: "ann", Project: "blue", Credential: "j", Issued: w.now, Index: w.index}
	if access, err := w.s.View().CheckLogin(login, w.now); err != nil || access.Roles[0].Name != RoleAdmin {
		t.Fatalf("the job has %+v, %v", access, err)
	}
	w.do(&DeleteAssignment{Assignment: admin})
	if _, err := w.s.View().CheckLogin(login, w.now); err == nil {
		t.Error("the job's login outlives the role")
	}
}
