import WiberBase

/// The position of a group's records in the files `groups` and `hard`, and of its log in memory.
///
/// It is unrelated to the group's `GroupSlot`, and is reused after its topic is forgotten.
struct LogSlot: TypedIndex {
    let offset: Int
}
