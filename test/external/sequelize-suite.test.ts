// e2e: release
import { SUITE_DATABASE, testSuite } from './orm-suite.ts'

testSuite('sequelize', {
  extensions: ['hstore', 'btree_gist', 'citext'],
  command: (_, only) => [
    'node',
    'node_modules/.bin/mocha',
    '--reporter',
    'tap',
    ...(only?.split(',') ?? ['test/integration/**/*.test.js']),
  ],
  environment: ({ host, port, user, password }) => ({
    DIALECT: 'postgres',
    SEQ_HOST: host,
    SEQ_PORT: `${port}`,
    SEQ_USER: user,
    SEQ_PW: password,
    SEQ_DB: SUITE_DATABASE,
  }),
  resultLine: /^(?<result>ok|not ok) \d+ (?<name>.*)$/gm,
})
