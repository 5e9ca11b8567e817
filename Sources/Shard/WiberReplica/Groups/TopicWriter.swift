public import WiberBase
public import WiberTopic

/// The right to change the state of topics, which only the broker has.
///
/// The leader admits, finishes and deletes messages through it. Every replica uses it to feed the
/// subject index.
@usableFromInline
package struct TopicWriter {
    @usableFromInline let groups: GroupTable

    /// Accesses a topic's state in place.
    ///
    /// The caller must not call another component during the access.
    @inlinable
    package subscript(slot: GroupSlot) -> TopicState {
        _read { yield groups[slot].topic }
        nonmutating _modify { yield &groups[slot].topic }
    }

    /// Lends a topic's state to `body` for several changes, under the same rule as the subscript.
    @inlinable
    package func update<Value>(_ slot: GroupSlot, _ body: (inout TopicState) -> Value) -> Value {
        body(&groups[slot].topic)
    }
}
