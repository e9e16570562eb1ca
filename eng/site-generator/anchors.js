// node anchors.js SITE: fails for a link to a heading that is not there. VitePress looks for the page only.
import fs from 'node:fs'
import path from 'node:path'

const site = process.argv[2]
const below = folder => fs.readdirSync(folder, { withFileTypes: true }).flatMap(e => e.isDirectory() ? below(path.join(folder, e.name)) : [path.join(folder, e.name)])
const pages = new Map(below(site).filter(file => file.endsWith('.html')).map(file => [file, fs.readFileSync(file, 'utf8')]))

for (const [file, html] of pages) {
  for (const [, link, anchor] of html.matchAll(/href="([^":#]*)#([^"]+)"/g)) {
    const target = link ? path.join(path.dirname(file), link.replace(/\/$/, '/index.html')) : file
    if (!pages.get(target)?.includes(` id="${decodeURIComponent(anchor)}"`)) {
      console.error(`${path.relative(site, file)}: ${link}#${anchor} leads to no heading`)
      process.exitCode = 1
    }
  }
}
