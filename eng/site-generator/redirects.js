// node redirects.js SITE: keeps the addresses of earlier releases working, whose pages were directly in docs/.
import fs from 'node:fs'
import path from 'node:path'

const docs = path.join(process.argv[2], 'docs')
const folders = ['get-started', 'guides', 'concepts', 'reference', 'test-results']

// The script keeps the link's anchor, which a refresh would drop. A tag's site may still have the page itself.
function redirect(page, target) {
  const file = path.join(docs, page)
  if (fs.existsSync(file)) return
  fs.writeFileSync(file, `<!DOCTYPE html>
<title>Moved</title>
<link rel="canonical" href="${target}">
<link rel="icon" href="data:,">
<script>location.replace('${target}' + location.hash)</script>
<noscript><meta http-equiv="refresh" content="0; url=${target}"></noscript>
`)
}

for (const folder of folders.filter(folder => fs.existsSync(path.join(docs, folder)))) {
  for (const page of fs.readdirSync(path.join(docs, folder))) redirect(page, `${folder}/${page}`)
}
redirect('operations.html', './')
