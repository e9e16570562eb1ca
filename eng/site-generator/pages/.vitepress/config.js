import { defineConfig } from 'vitepress'
import sidebar from './sidebar.json'

const { SITE_BASE: base, SITE_TAG: tag, SITE_TAGS: tags } = process.env
const present = 'development'

// Each version is a site of its own: the target makes the browser load it, where the router would look for a page of this one.
const version = name => ({ text: name || present, link: `/${tag ? '../' : ''}${name ? `${name}/` : ''}`, target: '_self', noIcon: true })

export default defineConfig({
  title: 'Trireme',
  description: 'A highly available Kubernetes in C#',
  base: tag ? `${base}${tag}/` : base,
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: {
    // The pages are written for a repository's view too: its names of headings, and no meaning of braces.
    anchor: { slugify: heading => heading.trim().toLowerCase().replace(/[^\p{L}\p{N}_ -]/gu, '').replaceAll(' ', '-') },
    attrs: { disable: true },
    config(markdown) {
      for (const kind of ['text', 'code_inline', 'code_block']) {
        const render = markdown.renderer.rules[kind]
        markdown.renderer.rules[kind] = (...token) => render(...token).replaceAll('{{', '&#123;&#123;')
      }

      // An indented block gets the frame and the button for copying that a fenced one has.
      markdown.core.ruler.push('indented', ({ tokens }) => tokens.filter(token => token.type === 'code_block').forEach(token => Object.assign(token, { type: 'fence' })))
    },
  },
  themeConfig: {
    sidebar,
    nav: [
      { text: 'Tutorial', link: '/docs/tutorials/three-machines' },
      { text: 'Contents', link: '/docs/' },
      { text: tag || present, items: ['', ...tags.split('\n').filter(Boolean)].map(version) },
    ],
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true } },
  },
})
