import { FormEvent, useState } from "react";
import { Query } from "../api/client";
import { Choice, Field, Select, TextInput } from "../components/Inputs";

type Range = "all" | "sequences" | "times";

const scopes: Choice<string>[] = [["all", "Payload and headers"], ["payload", "Payload"], ["headers", "Headers"]];
const orders: Choice<string>[] = [["newest", "Newest first"], ["oldest", "Oldest first"]];
const ranges: Choice<Range>[] = [["all", "All messages"], ["sequences", "By sequence"], ["times", "By time"]];

export function SearchForm({ onSearch }: { onSearch: (query: Query) => void }) {
  const [values, setValues] = useState({
    text: "", scope: "all", subject: "", order: "newest", from: "", to: "", since: "", until: "",
  });
  const [range, setRange] = useState<Range>("all");
  const [matchesCase, setMatchesCase] = useState(false);
  const bind = (key: keyof typeof values) => ({
    value: values[key],
    onChange: (value: string) => setValues({ ...values, [key]: value }),
  });

  function submit(event: FormEvent) {
    event.preventDefault();
    const { text, scope, subject, order, from, to, since, until } = values;
    const time = (local: string) => local && new Date(local).toISOString();
    const bounds = { all: {}, sequences: { from, to }, times: { since: time(since), until: time(until) } }[range];
    onSearch({ text, in: scope, match_case: String(matchesCase), subject: subject.trim(), order, ...bounds });
  }

  const timeInput = { type: "datetime-local", step: 1, min: "1970-01-02T00:00", max: "2261-12-31T23:59" };
  return (
    <form className="flush-section text-search" role="search" onSubmit={submit}>
      <div className="search-form">
        <Field label="Text" isWide>
          <TextInput
            type="search" placeholder="Such as an order ID, or Trace-Id: 4bf9" required={!values.subject.trim()}
            {...bind("text")}
          />
        </Field>
        <button className="button primary">Search</button>
        <label className="match-case">
          <input type="checkbox" checked={matchesCase} onChange={(event) => setMatchesCase(event.target.checked)} />
          Match case
        </label>
      </div>
      <div className="search-form">
        <Field label="Look in"><Select choices={scopes} {...bind("scope")} /></Field>
        <Field label="Order"><Select choices={orders} {...bind("order")} /></Field>
        <Field label="Subject filter"><TextInput placeholder="Wildcards: * and >" {...bind("subject")} /></Field>
        <Field label="Range"><Select choices={ranges} value={range} onChange={setRange} /></Field>
        {range === "sequences" && (
          <>
            <Field label="From sequence"><TextInput type="number" min={1} {...bind("from")} /></Field>
            <Field label="To sequence"><TextInput type="number" min={1} {...bind("to")} /></Field>
          </>
        )}
        {range === "times" && (
          <>
            <Field label="From local time"><TextInput {...timeInput} {...bind("since")} /></Field>
            <Field label="Before local time"><TextInput {...timeInput} {...bind("until")} /></Field>
          </>
        )}
      </div>
    </form>
  );
}
