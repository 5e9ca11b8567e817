import { Choice, Segmented, Select } from "./Inputs";

interface Props {
  choices: Choice<string>[];
  value: string;
  onChange: (value: string) => void;
}

/** Picks a node: with buttons while the names fit on a phone, otherwise from a menu. */
export function NodePicker(props: Props) {
  const width = props.choices.reduce((sum, [, label]) => sum + label.length + 3, 0);
  return width <= 40 ? <Segmented aria-label="Node" {...props} /> : <Select aria-label="Node" {...props} />;
}
