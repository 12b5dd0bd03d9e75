// e2e: always
import { describeAccess } from './access-suite.ts'

describeAccess('postgres')
