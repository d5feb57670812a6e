/** Lays out the README as the home page. All text comes from the README, so the release script updates both. */
import { REPOSITORY, SITE_URL } from '../release/project.mjs';

const FRONT_MATTER = '---\nlayout: home\ntitle: holdfast\n---';
/** Matches the README up to its first section: a bold headline, a paragraph, the examples, and a line of links. */
const INTRODUCTION = /^# holdfast\n\n\*\*(.+?)\*\*\n\n(.+?)\n\n(```.+)\n\n(\[[^\n]+)\n\n$/s;
/** Matches a table whose rows start with links. Each row is a choice for the reader, and becomes a card. */
const CHOICES = /^\| \[/m;

const box = (name, ...parts) => [`<div class="${name}">`, ...parts, '</div>'].join('\n\n');

function hero(introduction) {
  const [, headline, pitch, examples, links] = INTRODUCTION.exec(introduction) ?? [];
  if (headline === undefined)
    throw new Error('README.md must start as INTRODUCTION in site/home.mjs describes');
  const buttons = [...links.split(' · '), ...(REPOSITORY ? [`[GitHub](${REPOSITORY})`] : [])];
  const left = box('pitch', `# ${headline}`, pitch, box('buttons', buttons.join(' ')));
  return box('hero', left, box('examples', examples));
}

/** Returns the Markdown of the home page. The README's link to the site itself leads to the page `contents` instead. */
export function homePage(readme, contents) {
  const text = SITE_URL ? readme.replaceAll(`](${SITE_URL})`, `](${contents})`) : readme;
  const [introduction, features, ...sections] = text.split(/^(?=## )/m);
  const rest = sections.map((section) => (CHOICES.test(section) ? box('choices', section) : section));
  return [FRONT_MATTER, hero(introduction), box('features', features), ...rest].join('\n\n');
}
