import Glibc
import WiberBase

/// The tool behind `./dev mutants`, which reports the check and the seed that detect each mutant.
///
///     mutants [--jobs N] [--seeds N] [--minutes N] [NAME ...]
///
/// Each mutant runs in its own process, because a failed assertion terminates the process. The tool
/// tries the mutant's recorded seed first. If that passes, it searches from seed 1 and records the
/// result. It prints a Markdown table, and exits with status 1 if a mutant goes undetected, or if a
/// detecting seed also fails without the mutant.
@main
enum Mutants {
    static func main() {
        guard Mutant.areBuilt else {
            say("This build has no mutants. Run `./dev mutants` to build them.\n", to: 2)
            exit(2)
        }
        let arguments = CommandLine.arguments.dropFirst()
        if arguments.first == MutantTrial.flag {
            return MutantTrial.run(Array(arguments.dropFirst()))
        }
        guard let options = Options(Array(arguments)) else {
            say("mutants [--jobs N] [--seeds N] [--minutes N] [NAME ...]\n", to: 2)
            exit(2)
        }
        guard let seeds = try? RecordedSeeds() else {
            say("Cannot read \(RecordedSeeds.path). Run this tool with `./dev mutants`.\n", to: 2)
            exit(2)
        }
        var runner = MutantRunner(options, seeds: seeds)
        runner.run()
        exit(runner.hasFailed ? 1 : 0)
    }

    /// Writes without buffering, so that no output is lost if the process traps.
    static func say(_ text: String, to descriptor: Int32 = 1) {
        var bytes = Array(text.utf8)[...]
        while !bytes.isEmpty {
            let count = bytes.withUnsafeBytes { write(descriptor, $0.baseAddress, $0.count) }
            guard count > 0 else { return }
            bytes.removeFirst(count)
        }
    }
}

/// The command-line options.
struct Options {
    /// The number of child processes that run in parallel.
    var jobs = 2
    /// A mutant counts as undetected after this many seeds.
    var seeds: UInt64 = 5_000
    /// The time for the whole search, in which the missed mutants take turns.
    var minutes = 20
    var mutants: [Mutant] = []

    init?(_ arguments: [String]) {
        var rest = arguments[...]
        while let word = rest.popFirst() {
            switch word {
            case "--jobs":
                guard let number = rest.popFirst().flatMap({ Int($0) }), number > 0 else {
                    return nil
                }
                jobs = number
            case "--seeds":
                guard let number = rest.popFirst().flatMap({ UInt64($0) }) else { return nil }
                seeds = number
            case "--minutes":
                guard let number = rest.popFirst().flatMap({ Int($0) }) else { return nil }
                minutes = number
            default:
                guard let mutant = Mutant(rawValue: word) else { return nil }
                mutants.append(mutant)
            }
        }
        if mutants.isEmpty { mutants = Mutant.allCases }
    }
}
