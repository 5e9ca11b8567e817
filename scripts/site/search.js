// The site's search. It replaces the theme's web worker, and answers the same messages (docs/design/builds.md#the-site).
// It ranks pages by BM25 over word stems, and adds the score of each page's best section.

importScripts("lunr.js");

const [SETUP, READY, QUERY, RESULT] = [0, 1, 2, 3];
// A match in a title, a heading or a label (see hooks.py) counts as this many matches in the text.
const TITLE_WEIGHT = 12;
const HEADING_WEIGHT = 5;
const LABEL_WEIGHT = 3;
// Two words that are neighbors in both the question and the page add this share of a word's score.
const PAIR_WEIGHT = 0.3;
// BM25's k1 and b: how quickly repeated matches stop counting, and how much a long text is discounted.
const SATURATION = 2;
const LENGTH_DISCOUNT = 0.75;
const TEASER_LENGTH = 240;
const SECTIONS_SHOWN = 5;
const WORD = /&#?\w+;|[\p{L}\p{N}_]+/gu;
const CONTRACTION = /\w+n['’]t\b|['’]s\b/g;
// "Back up" becomes "backup", and "log in" becomes "login", if the documents have that word.
const PHRASAL_VERB = /\b([a-z]{3,4}) (up|in|out|over)\b/g;
// These words are common in questions, and say nothing about their subject. Lunr's stop words lack them.
const FILLERS = new Set(["happen", "happens", "mean", "means", "much", "many", "possible", "want", "way"]);
// The stemmer knows only regular verbs.
const IRREGULAR = { broke: "break", broken: "break", kept: "keep", lost: "lose", sent: "send", written: "write" };

const stems = new Map(Object.entries(IRREGULAR));

function stem(word) {
    if (!stems.has(word)) stems.set(word, lunr.stemmer(new lunr.Token(word)).toString());
    return stems.get(word);
}

/** The words of a text, in lower case, without HTML entities and without words such as "how" and "a". */
function words(text) {
    const join = (both, verb, particle) => (compounds.has(verb + particle) ? verb + particle : both);
    const all = text.toLowerCase().replace(CONTRACTION, "").replace(PHRASAL_VERB, join).match(WORD) ?? [];
    return all.filter((word) => word[0] !== "&" && !FILLERS.has(word) && lunr.stopWordFilter(word));
}

function pairs(terms) {
    return terms.slice(1).map((term, index) => [terms[index], term].sort().join(" "));
}

/** The stems of a text, their pairs, and the parts of names such as max_ack_pending. */
function terms(text) {
    const all = words(text);
    const parts = all.filter((word) => word.includes("_")).flatMap((word) => word.split("_"));
    return [...all.map(stem), ...pairs(all.map(stem)), ...parts.map(stem)];
}

/** Scores units, which are pages or sections, by BM25F. */
class Ranking {
    postings = new Map();
    lengths = new Map();
    totalLength = 0;

    /** `headings` has pairs of terms and their weight. */
    add(unit, text, headings) {
        this.lengths.set(unit, text.length);
        this.totalLength += text.length;
        for (const term of text) this.posting(term, unit).text += 1;
        for (const [heading, weight] of headings) {
            for (const term of heading) {
                const posting = this.posting(term, unit);
                posting.heading = Math.max(posting.heading, weight);
            }
        }
    }

    posting(term, unit) {
        if (!this.postings.has(term)) this.postings.set(term, new Map());
        const units = this.postings.get(term);
        if (!units.has(unit)) units.set(unit, { text: 0, heading: 0 });
        return units.get(unit);
    }

    rarity(term) {
        const count = this.postings.get(term)?.size ?? 0;
        return Math.log(1 + (this.lengths.size - count + 0.5) / (count + 0.5));
    }

    /** `query` has pairs of a term and its weight. */
    scores(query) {
        const scores = new Map();
        const meanLength = this.totalLength / this.lengths.size;
        for (const [term, weight] of query) {
            for (const [unit, { text, heading }] of this.postings.get(term) ?? []) {
                const discount = 1 - LENGTH_DISCOUNT + (LENGTH_DISCOUNT * this.lengths.get(unit)) / meanLength;
                const count = heading + text / discount;
                scores.set(unit, (scores.get(unit) ?? 0) + (weight * count) / (count + SATURATION));
            }
        }
        return scores;
    }
}

let compounds = new Set();
const pages = [];
const pageRanking = new Ranking();
const sectionRanking = new Ranking();

/** `docs` has each page's introduction, followed by its sections. */
function setUp(docs) {
    const plain = (html) => html.replace(/<\/?code>/g, "").replace(/(\s*<[^>]*>)+\s*/g, " ").trim();
    const sections = docs.map((doc) => ({ ...doc, title: plain(doc.title), text: plain(doc.text) }));
    compounds = new Set(sections.flatMap(({ text }) => text.match(/\b[a-z]{3,4}(up|in|out|over)\b/g) ?? []));
    for (const section of sections) {
        if (!section.location.includes("#")) pages.push([]);
        pages.at(-1).push(section);
    }
    for (const page of pages) {
        const titles = page.map((section) => terms(section.title));
        const texts = page.map((section) => terms(section.text));
        const headings = titles.map((title, index) => [title, index ? HEADING_WEIGHT : TITLE_WEIGHT]);
        const labels = page.map((section) => [section.labels.flatMap(terms), LABEL_WEIGHT]);
        pageRanking.add(page, texts.flat(), [...headings, ...labels]);
        // A section is about its page's title too.
        page.forEach((section, index) =>
            sectionRanking.add(section, texts[index], [headings[index], labels[index], [titles[0], 1]]),
        );
    }
}

/** The stem of a word. If no page has it, the reader may still be typing, so take the most common completion. */
function known(word) {
    if (pageRanking.postings.has(stem(word))) return stem(word);
    const completions = [...stems].filter(([other]) => other.startsWith(word)).map(([, term]) => term);
    return completions.sort((a, b) => pageRanking.rarity(a) - pageRanking.rarity(b))[0] ?? stem(word);
}

function marked(text, wanted) {
    return text.replace(WORD, (word) => (wanted.includes(stem(word.toLowerCase())) ? `<mark>${word}</mark>` : word));
}

/** The part of a text that starts shortly before its first match. */
function teaser(text, wanted) {
    const first = Math.max(0, marked(text, wanted).indexOf("<mark>"));
    const start = first < TEASER_LENGTH / 2 ? 0 : text.lastIndexOf(" ", first - TEASER_LENGTH / 4) + 1;
    const end = text.indexOf(" ", start + TEASER_LENGTH);
    const part = end < 0 ? text.slice(start) : `${text.slice(start, end)} …`;
    return `<p>${start ? "… " : ""}${marked(part, wanted)}</p>`;
}

/** A list for each page, with its best sections and its introduction. The best page comes first. */
function search(question) {
    const wanted = words(question).map(known);
    const weigh = (ranking, list, weight) => list.map((term) => [term, weight * ranking.rarity(term)]);
    const query = (ranking) => [...weigh(ranking, wanted, 1), ...weigh(ranking, pairs(wanted), PAIR_WEIGHT)];
    const sectionScores = sectionRanking.scores(query(sectionRanking));
    const scoreOf = (section) => sectionScores.get(section) ?? 0;
    const found = [...pageRanking.scores(query(pageRanking))].map(([page, score]) => {
        const best = page.filter(scoreOf).sort((a, b) => scoreOf(b) - scoreOf(a)).slice(0, SECTIONS_SHOWN);
        return { shown: new Set([...best, page[0]]), score: (score + scoreOf(best[0])) * (page[0].boost ?? 1) };
    });
    return found
        .sort((a, b) => b.score - a.score)
        .map(({ shown }) =>
            [...shown].map((section) => ({
                location: section.location,
                title: marked(section.title, wanted),
                text: teaser(section.text, wanted),
                score: scoreOf(section),
                terms: {},
            })),
        );
}

addEventListener("message", ({ data: { type, data } }) => {
    if (type === SETUP) {
        setUp(data.docs);
        postMessage({ type: READY });
    } else if (type === QUERY) {
        postMessage({ type: RESULT, data: { items: search(data) } });
    }
});
