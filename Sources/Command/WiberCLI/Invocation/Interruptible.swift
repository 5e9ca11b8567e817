import ArgumentParser
import CSignals
import Glibc
import WiberTerminal

/// A command that changes something in several steps, and so can be interrupted between two of them.
protocol Interruptible: ParsableCommand {
    /// Says what an interruption at any moment may leave behind, and what to do; `nil` for nothing.
    var leftover: String? { get }
}

extension Interruptible {
    /// Makes Ctrl-C, SIGTERM and SIGHUP print the ``leftover``.
    func explainInterruption() {
        guard let leftover else { return }
        // A terminal has echoed ^C, and may show a progress bar.
        let start = isatty(STDERR_FILENO) == 1 ? "\n" : ""
        wiber_explain_interruption("\(start)wiber: Interrupted. \(Terminal.safe(leftover))\n")
    }
}

/// The texts that several commands share.
private enum Leftover {
    static let repeatable = "A part of the work may be done. Repeat the command to finish it."
    static let backup =
        "A backup that has begun is incomplete, and cannot be restored. Repeat the command with a"
        + " new destination."
    static let moves =
        "The moves of replicas that have begun go on. Check `wiber cluster status`, and repeat the"
        + " command to finish."
    static let standby =
        "The nodes go on with a change that has begun. Check `wiber standby status`, and repeat the"
        + " command to wait for it."

    static func batch(of noun: String) -> String {
        "The \(noun) that were sent so far may be stored, also without a confirmation."
    }
}

extension RestoreCommand: Interruptible {
    var leftover: String? {
        // Advice to delete the topic could hit its original, in another account or cluster.
        let subject = (name ?? topic).map { "Topic \($0.text)" } ?? "A topic"
        return
            "\(subject) may be half restored, and then stays closed. Repeat the command to resume."
            + " `wiber doctor` lists the unfinished restores."
    }
}

extension BackupCommand: Interruptible {
    var leftover: String? { verify == nil ? Leftover.backup : nil }
}

extension DataCommand.Export: Interruptible {
    var leftover: String? { Leftover.backup }
}

extension DataCommand.Recover: Interruptible {
    var leftover: String? { "A recovery that has begun is incomplete. Repeat the command." }
}

extension DataCommand.Repair: Interruptible {
    var leftover: String? { Leftover.repeatable }
}

extension MigrateCommand.Copy: Interruptible {
    var leftover: String? {
        "The mirrors that were created keep copying. Repeat the command to verify them."
    }
}

extension MigrateCommand.Finish: Interruptible {
    var leftover: String? {
        "Some topics may be promoted, and others may still be mirrors. Keep the clients stopped, and"
            + " repeat the command."
    }
}

extension StandbyCommand.Start: Interruptible {
    var leftover: String? { Leftover.standby }
}

extension StandbyCommand.Promote: Interruptible {
    var leftover: String? { "The primary may be closed. " + Leftover.standby }
}

extension StandbyCommand.Stop: Interruptible {
    var leftover: String? { Leftover.repeatable }
}

extension ApplyCommand: Interruptible {
    var leftover: String? { dryRun ? nil : Leftover.repeatable }
}

extension UserCommand.Add: Interruptible {
    var leftover: String? {
        "Users may have been stored, even if their secrets were not printed. Check `wiber user ls`."
    }
}

extension UserCommand.Remove: Interruptible {
    var leftover: String? {
        dryRun ? nil : "The users may still be able to log in. Repeat the command."
    }
}

extension ClusterCommand.Balance: Interruptible {
    var leftover: String? { Leftover.moves }
}

extension ClusterCommand.Drain: Interruptible {
    var leftover: String? { Leftover.moves }
}

extension ClusterCommand.RemoveNode: Interruptible {
    var leftover: String? { Leftover.moves }
}

extension ClusterCommand.ReplaceNode: Interruptible {
    var leftover: String? {
        "A replacement that has begun goes on. Check `wiber cluster status`."
    }
}

extension ClusterCommand.Shrink: Interruptible {
    var leftover: String? { Leftover.moves }
}

extension TopicCommand.Move: Interruptible {
    var leftover: String? { Leftover.moves }
}

extension TopicCommand.Replicas: Interruptible {
    var leftover: String? { Leftover.moves }
}

extension TopicCommand.Import: Interruptible {
    var leftover: String? { "Some messages may be stored. \(remedy)" }
}

extension TopicCommand.Purge: Interruptible {
    var leftover: String? { Leftover.repeatable }
}

extension ConsumerCommand.SendBack: Interruptible {
    var leftover: String? { "Some dead letters may have been sent back. The others stay." }
}

extension QueueCommand.Create: Interruptible {
    var leftover: String? { "The queue may exist without its consumer. Repeat the command." }
}

extension QueueCommand.Edit: Interruptible {
    var leftover: String? { Leftover.repeatable }
}

extension JobCommand.Erase: Interruptible {
    var leftover: String? { "The job's bytes may still be on disk. Repeat the command." }
}

extension KeyValueCommand.Compact: Interruptible {
    var leftover: String? { Leftover.repeatable }
}

extension QueueCommand.Purge: Interruptible {
    var leftover: String? { Leftover.repeatable }
}

extension QueueCommand.Move: Interruptible {
    var leftover: String? {
        "A move task that has started goes on. `wiber queue task ls` shows it, and `wiber queue"
            + " task cancel` stops it."
    }
}

extension JobCommand.Cancel: Interruptible {
    var leftover: String? { Leftover.repeatable }
}

extension WorkflowCommand.Retry: Interruptible {
    var leftover: String? { "Some jobs may have been retried. Check `wiber workflow info`." }
}

extension WorkflowCommand.Skip: Interruptible {
    var leftover: String? { "Some jobs may have been skipped. Check `wiber workflow info`." }
}

extension WorkflowCommand.Cancel: Interruptible {
    var leftover: String? { Leftover.repeatable }
}

extension JobCommand.Retry: Interruptible {
    var leftover: String? { "Some jobs may have been retried. Check `wiber job ls`." }
}

extension JobCommand.Add: Interruptible {
    var leftover: String? { Leftover.batch(of: "jobs") }
}

extension Pub: Interruptible {
    var leftover: String? { Leftover.batch(of: "messages") }
}
