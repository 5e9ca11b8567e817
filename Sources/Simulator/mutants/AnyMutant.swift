import WiberBase

/// A case of `Mutant` or `JobMutant`.
struct AnyMutant: Hashable {
    static let all =
        Mutant.allCases.map { AnyMutant(name: $0.rawValue, breaks: $0.breaks, testbed: $0.testbed) }
        + JobMutant.allCases.map {
            AnyMutant(name: $0.rawValue, breaks: $0.breaks, testbed: $0.testbed)
        }

    let name: String
    /// The guarantee that the mutant breaks, for the report.
    let breaks: String
    /// The simulation that detects the mutant soonest.
    let testbed: MutantTrial.Testbed

    /// Returns the mutant with this name, if there is one.
    static func named(_ name: String) -> AnyMutant? { all.first { $0.name == name } }
}
