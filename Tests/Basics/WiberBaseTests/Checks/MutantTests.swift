import Testing
import WiberBase

@Suite("Mutants")
struct MutantTests {
    #if !Mutants
    @Test func `this build has none`() { #expect(!Mutant.areBuilt) }

    @Test(arguments: Mutant.allCases)
    func `a mutant is off`(mutant: Mutant) { #expect(!mutant.isOn) }

    @Test(arguments: JobMutant.allCases)
    func `a job mutant is off`(mutant: JobMutant) { #expect(!mutant.isOn) }
    #endif

    /// The runner selects a mutant by its name alone.
    @Test func `no two mutants have the same name`() {
        #expect(JobMutant.allCases.allSatisfy { Mutant(rawValue: $0.rawValue) == nil })
    }
}
