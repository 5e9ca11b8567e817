import ArgumentParser
import Testing
import WiberJetStream

@testable import WiberCLI

@Suite("The text of a workflow")
struct WorkflowTextTests {
    @Test func `a bar has one width, and hides no state`() {
        var jobs = WorkflowCounts()
        jobs.blocked = 3
        #expect(WorkflowText.bar(of: jobs) == "[..........]")
        (jobs.blocked, jobs.done, jobs.dead) = (0, 4, 1)
        #expect(WorkflowText.bar(of: jobs) == "[########!!]")
        (jobs.done, jobs.running, jobs.waiting) = (9_997, 1, 1)
        #expect(WorkflowText.bar(of: jobs) == "[#######!>.]")
        #expect(WorkflowText.bar(of: WorkflowCounts()) == "[]")
    }

    @Test func `the advice fits the failure, and a user's text stays text`() throws {
        let names = try WorkflowCommand.Names.parse(["shop", "a;b", "--key", "acme"])
        var workflow = WorkflowStatus()
        (workflow.state, workflow.missing) = (.stuck, 2)
        var lines: [String] = WorkflowText.sections(of: workflow, names).flatMap(\.self)
        #expect(lines.contains("  wiber workflow skip shop 'a;b' --key acme"))
        #expect(!lines.contains { $0.contains("workflow retry") })

        var job = JobStatus()
        (job.id, job.lastError) = ("mail", "full\u{1b}[2J")
        (workflow.failed, workflow.jobs.dead) = ([job], 12)
        lines = WorkflowText.sections(of: workflow, names).flatMap(\.self)
        #expect(lines.contains("  wiber workflow retry shop 'a;b' --key acme"))
        #expect(lines.contains("Dead jobs (the first 1 of 12)"))
        #expect(!lines.joined().utf8.contains(0x1b))
    }
}
