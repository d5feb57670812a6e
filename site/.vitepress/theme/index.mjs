/** The default theme with the fonts of the system, and with room for wide tables. */
import './style.css';
import './home.css';

export { default } from 'vitepress/theme-without-fonts';
