// @ts-check
import base from '../../../peers/js/eslint.config.mjs';

export default [...base, { rules: { 'max-len': ['error', 120] } }];
