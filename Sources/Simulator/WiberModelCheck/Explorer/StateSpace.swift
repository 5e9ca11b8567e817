/// A system state that can list all of its possible transitions.
///
/// Conforming types must have value semantics, because the search copies a state to try each
/// action.
package protocol StateSpace {
    /// A transition between states.
    associatedtype Action

    /// All actions that are possible now, in an order that depends only on the state.
    var actions: [Action] { get }
    /// A hash that is equal for two states exactly if they have the same possible futures.
    var stateHash: StateHash { get }
    /// The first violated invariant, or `nil` while all hold.
    var violation: String? { get }

    /// Performs `action`, which must be one of ``actions``.
    mutating func perform(_ action: Action)
    /// Describes `action` for a trace.
    ///
    /// Call it before the action is performed.
    func describe(_ action: Action) -> String
    /// Returns one line for each part of the state that differs from `before`.
    func changes(since before: Self) -> [String]
}
