// Asks the search of a built site questions, and fails unless each finds a right page among the first three.
// Usage: node test-search.js SITE QUESTIONS

const fs = require("node:fs");
const path = require("node:path");
const vm = require("node:vm");

const [SETUP, QUERY] = [0, 2];
const [site, questions] = process.argv.slice(2);
const read = (file) => fs.readFileSync(path.join(site, file), "utf8");

/** Starts the web worker that the front page names. Returns a function that sends it a message, and gives the reply. */
function startWorker() {
    const script = JSON.parse(read("index.html").match(/<script id="__config".*?>(.*?)<\/script>/s)[1]).search;
    let listener, reply;
    const scope = vm.createContext({
        console,
        addEventListener: (_, added) => (listener = added),
        postMessage: (message) => (reply = message),
        importScripts: (file) => vm.runInContext(read(path.join(path.dirname(script), file)), scope),
    });
    vm.runInContext(`self = this; ${read(script)}`, scope);
    return async (type, data) => {
        await listener({ data: { type, data } });
        return reply.data;
    };
}

async function main() {
    const send = startWorker();
    await send(SETUP, { ...JSON.parse(read("search/search_index.json")), options: {} });
    const lines = fs.readFileSync(questions, "utf8").split("\n").filter((line) => /^[^#]/.test(line));
    let answered = 0;
    for (const line of lines) {
        const [question, right] = line.split(" | ");
        const { items } = await send(QUERY, question);
        const found = items.slice(0, 3).map(([{ location }]) => location.replace(/^docs\/|\/?(#.*)?$/g, ""));
        if (right.split(" ").some((page) => found.includes(page))) answered += 1;
        else console.error(`"${question}" finds ${found.join(", ") || "nothing"}. It should find ${right}.`);
    }
    console.log(`The search answers ${answered} of ${lines.length} questions.`);
    process.exitCode = answered > 0 && answered === lines.length ? 0 : 1;
}

main();
