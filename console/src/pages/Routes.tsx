// Which page an address names.
import { Link, Route, Switch } from "wouter";
import { nameInAddress } from "../links";
import { SqlPage } from "../sql";
import { Empty, Page } from "../ui";
import { BrokerPage } from "./Broker";
import { ClusterPage } from "./Cluster";
import { FlowPage } from "./Flow";
import { GroupPage } from "./Group";
import { GroupsPage } from "./Groups";
import { OverviewPage } from "./Overview";
import { SchemasPage } from "./Schemas";
import { SecurityPage } from "./Security";
import { SubjectPage } from "./Subject";
import { TopicPage } from "./Topic";
import { TopicsPage } from "./Topics";
import { TransactionsPage } from "./Transactions";

export function Routes() {
  return (
    <Switch>
      <Route path="/" component={OverviewPage} />
      <Route path="/topics" component={TopicsPage} />
      <Route path="/topics/:name">{() => <TopicPage name={nameInAddress()} />}</Route>
      <Route path="/groups" component={GroupsPage} />
      <Route path="/groups/:name">{() => <GroupPage name={nameInAddress()} />}</Route>
      <Route path="/flow" component={FlowPage} />
      <Route path="/sql" component={SqlPage} />
      <Route path="/transactions" component={TransactionsPage} />
      <Route path="/schemas" component={SchemasPage} />
      <Route path="/schemas/:name">{() => <SubjectPage name={nameInAddress()} />}</Route>
      <Route path="/security" component={SecurityPage} />
      <Route path="/cluster" component={ClusterPage} />
      <Route path="/cluster/:id">{() => <BrokerPage id={nameInAddress()} />}</Route>
      <Route>
        <Page title="Page not found">
          <Empty>
            Go to the <Link href="/">overview</Link>.
          </Empty>
        </Page>
      </Route>
    </Switch>
  );
}
