/** Puts a stored user's name into rules. Of the characters in such a name, only the dot needs an escape. */
export const withName = (rules: string, name: string) => rules.split("{{name()}}").join(name.replace(/\./g, "//"));
