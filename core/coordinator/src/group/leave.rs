//! LeaveGroup, and a group that ends.

use std::sync::Arc;

use super::{Group, Phase};
use crate::error::GroupError;
use crate::event::Cause;
use crate::request::{Answer, JoinRefused, LeavingMember, LeftMember};
use crate::step::Context;

impl<T> Group<T> {
    /// Members leave, or are removed by an administrator; the others rebalance once for all of them.
    pub(crate) fn leave(
        &mut self,
        context: &mut Context<'_, T>,
        members: Vec<LeavingMember>,
    ) -> Vec<LeftMember> {
        let mut first_removed = None;
        let left = members
            .into_iter()
            .map(|leaving| {
                let members_before = self.roster.len();
                let result = self.leave_one(context, &leaving).map(|member| {
                    if self.roster.len() < members_before {
                        first_removed.get_or_insert(member);
                    }
                });
                LeftMember {
                    member: leaving.member,
                    instance: leaving.instance,
                    result,
                }
            })
            .collect();
        match (&self.phase, first_removed) {
            (Phase::CompletingRebalance(_) | Phase::Stable(_), Some(member)) => {
                self.prepare_rebalance(context, Cause::Left(member));
            }
            _ => self.complete_join_if_all_joined(context),
        }
        left
    }

    fn leave_one(
        &mut self,
        context: &mut Context<'_, T>,
        leaving: &LeavingMember,
    ) -> Result<Arc<str>, GroupError> {
        let member = if leaving.member.is_empty() {
            let instance = leaving.instance.as_deref().ok_or(GroupError::UnknownMember)?;
            Arc::clone(
                self.roster
                    .by_instance(instance)
                    .ok_or(GroupError::UnknownMember)?,
            )
        } else {
            if !self.pending.contains(&leaving.member) {
                self.roster
                    .identify(&leaving.member, leaving.instance.as_deref())?;
            }
            Arc::clone(&leaving.member)
        };
        self.dismiss(context, &member);
        Ok(member)
    }

    /// The group ends here: whoever waits is told why.
    pub(crate) fn dissolve(&mut self, answers: &mut Vec<(T, Answer)>, error: GroupError) {
        for id in self.roster.ids(|_| true) {
            if let Some(removed) = self.roster.remove(&id) {
                let refused = JoinRefused {
                    error,
                    member: Arc::clone(&id),
                };
                answers.extend(removed.joining.map(|token| (token, Answer::Join(Err(refused)))));
                answers.extend(removed.syncing.map(|token| (token, Answer::Sync(Err(error)))));
            }
        }
    }
}
