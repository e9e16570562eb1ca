// node gather.js CHECKOUT PAGES: copies the README and docs/ into PAGES, with all that they link to, and writes the navigation.
// The site has no repository to send a reader to, so a source file that is linked becomes a page, and a folder without a README a list.
import fs from 'node:fs'
import path from 'node:path'

const [checkout, pages] = process.argv.slice(2)
const contents = 'docs/README.md'
const languages = { '.cs': 'csharp', '.csproj': 'xml', '.props': 'xml', '.yaml': 'yaml', '.json': 'json', '.js': 'js' }
const gathered = new Set()
const mistakes = []

const stat = file => fs.statSync(path.join(checkout, file), { throwIfNoEntry: false })
const read = file => fs.readFileSync(path.join(checkout, file), 'utf8')
const list = folder => fs.readdirSync(path.join(checkout, folder)).filter(name => !['bin', 'obj'].includes(name)).sort()
const title = file => (file.endsWith('.md') && read(file).match(/^# (.*)/m)?.[1]) || path.basename(file)
const isPicture = file => /\.(png|jpe?g|gif|svg|webp)$/.test(file)

// Takes a file or folder of the checkout into the site, and says what it is called there.
function gather(file) {
  const folder = stat(file).isDirectory()
  if (folder && stat(path.join(file, 'README.md'))) return gather(path.join(file, 'README.md'))

  const page = folder ? path.join(file, 'index.md') : isPicture(file) || file.endsWith('.md') ? file.replace(/(^|\/)README\.md$/, '$1index.md') : `${file}.md`
  if (gathered.has(page)) return page
  gathered.add(page)

  const target = path.join(pages, page)
  fs.mkdirSync(path.dirname(target), { recursive: true })
  if (folder) {
    const entries = list(file).map(name => `- [${title(path.join(file, name))}](${name})\n`)
    fs.writeFileSync(target, relink(page, `# ${file}\n\n${entries.join('')}`))
  } else if (isPicture(file)) {
    fs.copyFileSync(path.join(checkout, file), target)
  } else if (file.endsWith('.md')) {
    fs.writeFileSync(target, relink(file, read(file)))
  } else {
    const fence = '`'.repeat(8)
    fs.writeFileSync(target, `---\nsearch: false\n---\n# ${path.basename(file)}\n\n\`${file}\`\n\n${fence}${languages[path.extname(file)] ?? 'text'}\n${read(file).trimEnd()}\n${fence}\n`)
  }
  return page
}

// Code comes first in the pattern: what looks like a link there is none.
function relink(file, text) {
  return text.replace(/^```[^]*?^```|`[^`]*`|\]\(([^)\s#]+)(#[^)\s]*)?\)/gm, (whole, link, anchor = '') => {
    if (!link || /^[a-z]+:/.test(link)) return whole
    const target = path.join(path.dirname(file), link)
    if (target.startsWith('..') || !stat(target)) {
      mistakes.push(`${file}: ${link} leads nowhere`)
      return whole
    }
    return `](./${path.relative(path.dirname(file), gather(target))}${anchor})`
  })
}

// Each heading of the contents is a group, and each line that begins with a link an entry; a folder has its pages below it.
const listed = new Set([contents])
function entry(text, file) {
  listed.add(file)
  const below = stat(file).isDirectory() ? { collapsed: true, items: list(file).map(name => path.join(file, name)).map(page => entry(title(page).replaceAll('`', ''), page)) } : {}
  return { text, link: `/${gather(file).replace(/(^|\/)index\.md$/, '$1')}`, ...below }
}

gather('README.md')
gather(contents)
const sidebar = mistakes.length > 0 ? [] : read(contents).split(/^## /m).slice(1)
  .map(part => ({ text: part.split('\n')[0], items: [...part.matchAll(/^- \[(.+?)\]\((.+?)\)/gm)].map(([, text, link]) => entry(text, path.join('docs', link))) }))
  .filter(group => group.items.length > 0)
fs.writeFileSync(path.join(pages, '.vitepress/sidebar.json'), JSON.stringify(sidebar))

const documents = folder => list(folder).map(name => path.join(folder, name)).flatMap(file => stat(file).isDirectory() ? documents(file) : file.endsWith('.md') ? [file] : [])
if (mistakes.length === 0) mistakes.push(...documents('docs').filter(file => !listed.has(file)).map(file => `${file} has no line in ${contents}`))
for (const mistake of mistakes) console.error(mistake)
process.exitCode = mistakes.length > 0 ? 1 : 0
