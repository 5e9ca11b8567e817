import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/pages.css";
import "./styles/data.css";
import "./styles/settings.css";
import { createRoot } from "react-dom/client";
import { App } from "./shell/App";
import { installTheme } from "./shell/theme";

installTheme();
const root = document.getElementById("root");
if (root) createRoot(root).render(<App />);
