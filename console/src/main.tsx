import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/pages.css";
import "./styles/data.css";
import "./styles/settings.css";
import { createRoot } from "react-dom/client";
import { App } from "./shell/App";
import { completeLogin } from "./shell/arrival";
import { installTheme } from "./shell/theme";

installTheme();
const root = document.getElementById("root");
// A link that is pasted into an open console changes only the fragment.
addEventListener("hashchange", () => location.hash.startsWith("#login=") && location.reload());
completeLogin().then((error) => root && createRoot(root).render(<App loginError={error} />));
