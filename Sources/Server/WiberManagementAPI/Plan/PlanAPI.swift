/// The routes for `wiber apply`.
package struct PlanAPI: Sendable {
    package let check = Route<PlanRequest, PlanVerdict>(
        .post,
        "/api/plans/check",
        "Checks a list of changes in their order, and makes none of them.",
        access: .readAccount
    )
}
